#include "harness/scenario/omb_yaml.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>

#include "harness/driver/settings.h"
#include "harness/scenario/stream_toml.h"
#include "harness/scenario/text_encoding.h"
#include "harness/scenario/toml_reader.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMany = 1'000'000;
constexpr std::uint64_t kMostMessageBytes = 64 << 20;
constexpr std::uint64_t kMostRate = 1'000'000'000;
// That project's files use this rate to mean "as fast as possible".
constexpr std::uint64_t kMaximumRate = 10'000'000;
constexpr std::uint64_t kMostMinutes = 100'000;
// As many as that benchmark's own producers allow by default, or thereabouts.
constexpr std::uint64_t kOutstanding = 1'000;
constexpr const char* kSearchBound = "100ms";

// All keys of its Workload class.
constexpr std::array<std::string_view, 17> kKeys = {"name",
                                                    "topics",
                                                    "partitionsPerTopic",
                                                    "keyDistributor",
                                                    "messageSize",
                                                    "useRandomizedPayloads",
                                                    "randomBytesRatio",
                                                    "randomizedPayloadPoolSize",
                                                    "payloadFile",
                                                    "subscriptionsPerTopic",
                                                    "producersPerTopic",
                                                    "consumerPerSubscription",
                                                    "producerRate",
                                                    "consumerBacklogSizeGB",
                                                    "backlogDrainRatio",
                                                    "testDurationMinutes",
                                                    "warmupDurationMinutes"};

struct OmbWorkload {
    std::string name;
    std::uint64_t topics = 0;
    std::uint64_t partitions = 0;  // This and the next two are per topic.
    std::uint64_t producers = 0;
    std::uint64_t subscriptions = 0;
    std::uint64_t consumers = 0;  // Per subscription.
    std::uint64_t message_bytes = 0;
    std::string key_distributor;
    std::string payload_file;
    bool is_randomized = false;
    double random_ratio = 0;
    std::uint64_t pool_size = 0;
    std::uint64_t rate_per_s = 0;
    std::uint64_t backlog_gib = 0;
    std::uint64_t minutes = 0;
    std::uint64_t warmup_minutes = 0;
};

class OmbReader {
public:
    OmbReader(const YAML::Node& root, Problems& problems) : root_(root), problems_(problems) {}

    OmbWorkload read() {
        check_keys();
        OmbWorkload workload;
        workload.name = text("name");
        workload.topics = number("topics", {}, 1, kMany);
        workload.partitions = number("partitionsPerTopic", 1, 1, kMany);
        workload.message_bytes = number("messageSize", {}, 1, kMostMessageBytes);
        workload.producers = number("producersPerTopic", {}, 1, kMany);
        workload.consumers = number("consumerPerSubscription", 1, 0, kMany);
        read_records(workload);
        workload.subscriptions = number("subscriptionsPerTopic", 0, 0, kMany);
        if (workload.consumers == 0) workload.subscriptions = 0;
        workload.rate_per_s = number("producerRate", {}, 0, kMostRate);
        workload.backlog_gib = number("consumerBacklogSizeGB", 0, 0, kMany);
        workload.minutes = number("testDurationMinutes", {}, 1, kMostMinutes);
        workload.warmup_minutes = number("warmupDurationMinutes", 1, 0, kMostMinutes);
        if (workload.backlog_gib > 0 && workload.subscriptions == 0) {
            problem("consumerBacklogSizeGB",
                    "needs subscriptionsPerTopic, so that a consumer drains the backlog");
        }
        if (workload.backlog_gib > 0 && workload.rate_per_s == 0) {
            problem("consumerBacklogSizeGB", "needs producerRate, the write rate during the drain");
        }
        return workload;
    }

    std::string text(const char* key) const {
        const YAML::Node node = root_[key];
        return node && node.IsScalar() ? node.Scalar() : "";
    }

private:
    void read_records(OmbWorkload& workload) {
        constexpr std::array<std::string_view, 3> kDistributors = {"NO_KEY", "KEY_ROUND_ROBIN",
                                                                   "RANDOM_NANO"};
        workload.key_distributor = text("keyDistributor");
        const std::string& keys = workload.key_distributor;
        if (!keys.empty() && std::ranges::count(kDistributors, keys) == 0) {
            problem("keyDistributor",
                    fmt::format("unknown value \"{}\"{}", keys, did_you_mean(keys, kDistributors)));
        }
        workload.payload_file = text("payloadFile");
        workload.pool_size = number("randomizedPayloadPoolSize", 0, 0, kMany);
        const YAML::Node randomized = root_["useRandomizedPayloads"];
        if (randomized && !YAML::convert<bool>::decode(randomized, workload.is_randomized)) {
            problem("useRandomizedPayloads", "must be true or false");
        }
        const YAML::Node ratio = root_["randomBytesRatio"];
        if (ratio && !(YAML::convert<double>::decode(ratio, workload.random_ratio) &&
                       workload.random_ratio >= 0 && workload.random_ratio <= 1)) {
            problem("randomBytesRatio", "must be a number from 0 to 1");
        }
    }

    void check_keys() {
        std::map<std::string, std::uint64_t> first_lines;
        for (const auto& entry : root_) {
            const std::string key = entry.first.IsScalar() ? entry.first.Scalar() : "";
            const auto [first, is_new] = first_lines.emplace(key, line_of(entry.first));
            if (!is_new) {
                problems_.add(line_of(entry.first),
                              fmt::format("duplicate key \"{}\": it is already set on line {}", key,
                                          first->second));
                continue;
            }
            if (std::ranges::find(kKeys, key) != kKeys.end()) continue;
            problems_.add(line_of(entry.first),
                          fmt::format("unknown key \"{}\"{}", key, did_you_mean(key, kKeys)));
        }
    }

    // Without a fallback the key is needed.
    std::uint64_t number(const char* key, std::optional<std::uint64_t> fallback,
                         std::uint64_t least, std::uint64_t most) {
        const YAML::Node node = root_[key];
        if (!node) {
            if (!fallback) problems_.add(line_of(root_), fmt::format("{}: is required", key));
            return fallback.value_or(least);
        }
        std::int64_t value = 0;
        if (!YAML::convert<std::int64_t>::decode(node, value)) {
            problem(key, "must be a whole number");
        } else if (value < 0 || static_cast<std::uint64_t>(value) < least ||
                   static_cast<std::uint64_t>(value) > most) {
            problem(key, fmt::format("{} is not between {} and {}", value, least, most));
        } else {
            return static_cast<std::uint64_t>(value);
        }
        return least;
    }

    void problem(const char* key, const std::string& what) {
        problems_.add(line_of(root_[key]), fmt::format("{}: {}", key, what));
    }

    static std::uint64_t line_of(const YAML::Node& node) {
        return static_cast<std::uint64_t>(std::max(0, node.Mark().line)) + 1;
    }

    const YAML::Node& root_;
    Problems& problems_;
};

std::string measure_of(const OmbWorkload& workload) {
    if (workload.rate_per_s == 0) {
        return fmt::format("measure = \"max-rate\"\np99 = \"{}\"\n", kSearchBound);
    }
    if (workload.backlog_gib > 0) return "measure = \"drain\"\n";
    return workload.subscriptions > 0 ? "measure = \"tail\"\n" : "measure = \"append\"\n";
}

std::string payload_keys(const OmbWorkload& workload, const std::string& path,
                         std::vector<std::string>& notes) {
    if (workload.is_randomized) {
        return fmt::format("compressible_percent = {:.0f}\npayload_pool = {}\n",
                           100 * (1 - workload.random_ratio), workload.pool_size);
    }
    if (workload.payload_file.empty()) return "";
    const std::string file = find_payload_file(workload.payload_file, path);
    std::error_code error;
    if (std::filesystem::is_regular_file(file, error)) {
        return fmt::format("payload_file = {}\npayload_format = \"whole\"\n",
                           toml_string(std::filesystem::absolute(file, error).string()));
    }
    notes.push_back(fmt::format(
        "payloadFile {} was not found, so every record has the same {} random bytes instead",
        workload.payload_file, workload.message_bytes));
    return "payload_pool = 1\n";
}

std::string kafka_keys(const OmbWorkload& workload, const std::string& path,
                       std::vector<std::string>& notes) {
    std::string toml =
        fmt::format("topics = {}\npartitions = {}\nclients_per_topic = true\nproducers = {}\n",
                    workload.topics, workload.partitions, workload.producers);
    if (workload.subscriptions > 0) {
        toml += fmt::format("groups = {}\nconsumers = {}\n", workload.subscriptions,
                            workload.consumers);
    }
    if (workload.key_distributor == "KEY_ROUND_ROBIN") {
        toml += "keys = 10000\nkey_distribution = \"round-robin\"\n";
    }
    if (workload.key_distributor == "RANDOM_NANO") toml += "keys = 1000000000000\n";
    return toml + payload_keys(workload, path, notes);
}

// An embedded engine has only logs, so it runs an approximation, and the notes say so.
std::string engine_keys(const OmbWorkload& workload, std::vector<std::string>& notes) {
    notes.push_back(fmt::format(
        "an embedded engine cannot run this workload as written: each partition is a separate log "
        "and each subscription one reader, records are random and have no keys, and each producer "
        "has at most {} appends in flight",
        kOutstanding));
    std::string toml = fmt::format("topics = {}\nwriters = {}\noutstanding = {}\n",
                                   workload.topics * workload.partitions,
                                   workload.topics * workload.producers, kOutstanding);
    if (workload.rate_per_s == 0 || workload.subscriptions == 0) return toml;
    return toml + fmt::format("readers = {}\n", workload.subscriptions);
}

OmbScenario to_scenario(const OmbWorkload& workload, const std::string& path,
                        const OmbTarget& target) {
    OmbScenario scenario;
    const std::string stem = std::filesystem::path(path).stem();
    const std::string name = workload.name.empty() ? stem : workload.name;
    const bool is_maximum = workload.rate_per_s >= kMaximumRate;
    std::string toml = fmt::format(
        "name = {}\ntitle = {}\nrepetitions = 1\n[workload]\nload = \"{}\"\npayload_bytes = {}\n"
        "warmup = \"{}m\"\nduration = \"{}m\"\n",
        toml_string(stem), toml_string(name + (target.is_engine ? " (partitions as logs)" : "")),
        is_maximum ? "window" : "open", workload.message_bytes, workload.warmup_minutes,
        workload.minutes);
    toml += target.is_engine ? engine_keys(workload, scenario.notes)
                             : kafka_keys(workload, path, scenario.notes);
    if (workload.rate_per_s > 0 && !is_maximum) {
        toml += fmt::format("rate_per_s = {}\n", workload.rate_per_s);
    }
    if (workload.rate_per_s == 0) {
        scenario.notes.push_back(fmt::format(
            "producerRate 0: the harness searched for the highest rate with a p99 below {}",
            kSearchBound));
    }
    if (workload.backlog_gib > 0) {
        // That benchmark counts the backlog of all subscriptions together.
        constexpr std::uint64_t kGib = 1 << 30;
        toml += fmt::format("max_bytes = \"{}\"\nunder_load = true\n",
                            workload.backlog_gib * kGib / workload.subscriptions);
    }
    std::vector<std::string> systems;
    for (const SystemSpec& system : target.systems) {
        toml += system_toml(system);
        systems.push_back(toml_string(system.name));
    }
    toml += fmt::format("[[row]]\nname = {}\ndurability = \"{}\"\nsystems = [{}]\n{}",
                        toml_string(name), durability_name(target.durability),
                        fmt::join(systems, ", "), measure_of(workload));
    if (systems.size() > 1) toml += fmt::format("baseline = {}\n", systems.back());
    scenario.toml = std::move(toml);
    return scenario;
}

}  // namespace

bool is_yaml_path(const std::string& path) {
    std::string lower = path;
    for (char& c : lower) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    return lower.ends_with(".yaml") || lower.ends_with(".yml");
}

Result<OmbScenario> read_omb_workload(std::string_view text, const std::string& path,
                                      const OmbTarget& target) {
    // Unlike TOML, YAML allows UTF-16 and UTF-32, and yaml-cpp decodes them.
    if (wide_encoding(text).empty()) WALRUS_RETURN_IF_ERROR(check_utf8(text, path));
    Problems problems(path);
    try {
        const std::vector<YAML::Node> documents = YAML::LoadAll(std::string(text));
        const auto count =
            std::ranges::count_if(documents, [](const YAML::Node& node) { return !node.IsNull(); });
        if (count > 1) {
            problems.add(
                1, fmt::format("the file has {} YAML documents; put each workload in its own file",
                               count));
            return problems.error();
        }
        const YAML::Node root = documents.empty() ? YAML::Node() : documents.front();
        if (!root.IsMap()) {
            problems.add(1, "must be a table of key: value lines");
            return problems.error();
        }
        if (root["driverClass"]) {
            problems.add(1,
                         "this is a driver file; name a workload file, and pass this one with "
                         "--driver-file");
            return problems.error();
        }
        OmbReader reader(root, problems);
        const OmbWorkload workload = reader.read();
        if (!problems.empty()) return problems.error();
        return to_scenario(workload, path, target);
    } catch (const YAML::Exception& error) {
        problems.add(static_cast<std::uint64_t>(std::max(0, error.mark.line)) + 1, error.msg);
        return problems.error();
    }
}

}  // namespace walrus::harness
