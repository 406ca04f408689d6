#include "harness/scenario/toml_reader.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/scenario/expectation.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

std::string scalar_text(const toml::node& node) {
    if (const auto text = node.value_exact<std::string>()) return *text;
    if (const auto flag = node.value_exact<bool>()) return *flag ? "true" : "false";
    if (const auto number = node.value_exact<std::int64_t>()) return fmt::format("{}", *number);
    if (const auto number = node.value_exact<double>()) return fmt::format("{}", *number);
    return "";
}

// Adds the values of `table` to `settings`, and joins the names of nested tables with dots.  Adds
// the names of the values that are neither scalars nor tables to `invalid`.
void flatten(const toml::table& table, const std::string& prefix, Settings& settings,
             std::vector<std::string>& invalid) {
    for (const auto& [key, node] : table) {
        const std::string name = prefix + std::string(key.str());
        if (const toml::table* nested = node.as_table()) {
            flatten(*nested, name + ".", settings, invalid);
        } else if (node.is_array() || node.is_date() || node.is_time() || node.is_date_time()) {
            invalid.push_back(name);
        } else {
            settings[name] = scalar_text(node);
        }
    }
}

// Returns the value as text, without the unit that the name of its key already states.
std::string without_unit_of(std::string_view key, const toml::node& node) {
    std::string text = scalar_text(node);
    if (key.ends_with("_per_s") && text.ends_with("/s")) text.resize(text.size() - 2);
    if (key.ends_with("_percent") && text.ends_with('%')) text.pop_back();
    return text;
}

// Returns the value of 1000, 1e3 or "1k", and also of "1KiB" for a key that holds bytes.
std::optional<std::int64_t> whole_number_of(std::string_view key, const toml::node& node) {
    if (node.is_integer()) return node.value_exact<std::int64_t>();
    const std::string text = without_unit_of(key, node);
    if (node.is_string() && key.find("bytes") != std::string_view::npos) {
        if (const auto bytes = parse_bytes(text)) return static_cast<std::int64_t>(*bytes);
        return std::nullopt;
    }
    const auto count = parse_whole_count(text);
    if (!count) return std::nullopt;
    return static_cast<std::int64_t>(*count);
}

// Each key, and the names that other tools have for it.  These names are suggested, not accepted.
constexpr auto kKeySynonyms = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"payload_bytes",
     "record_size message_size messageSize message_bytes payload_size value_size size"},
    {"rate_per_s", "throughput producerRate producer_rate records_per_second qps"},
    {"producers", "clients threads concurrency num_producers producersPerTopic"},
    {"partitions", "num_partitions partition_count partitionsPerTopic"},
    {"groups", "consumer_groups subscriptionsPerTopic"},
    {"duration", "time runtime length for"},
    {"repetitions", "runs iterations repeat"},
    {"kind", "type action"},
    {"driver", "type kind"},
    {"settings", "config options properties"},
    {"title", "description"},
    {"at", "after start when time"},
    {"every", "interval period"},
    {"times", "count repeat repetitions"},
    {"target", "node nodes broker brokers"},
});

// Each common driver setting, and the keys that are probably meant as that setting.
constexpr auto kSettingSynonyms = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"nodes", "nodes brokers"},
    {"replication", "replication replicas replication_factor"},
    {"address", "address bootstrap_servers"},
    {"compression", "compression"},
    {"client_library", "client_library"},
});

bool is_listed_key(std::string_view key, std::string_view names) {
    return std::ranges::any_of(split_words(std::string(names)),
                               [&](const auto& name) { return is_same_key(name, key); });
}

// Returns the end of the error for an unknown key: the key that was meant, or where it belongs.
std::string unknown_key_advice(std::string_view key, std::string_view where,
                               std::span<const std::string_view> known) {
    for (const auto& [meant, names] : kKeySynonyms) {
        if (is_listed_key(key, names) && std::ranges::find(known, meant) != known.end())
            return fmt::format(" (did you mean \"{}\"?)", meant);
    }
    const bool is_outer = where == "scenario" || where == "[[system]]" || where == "[[row]]";
    const bool is_load = where.find("load") != std::string_view::npos;
    for (const auto& [setting, names] : kSettingSynonyms) {
        if ((is_outer || is_load) && is_listed_key(key, names))
            return fmt::format("; it is a driver setting, so write settings.{} under [[system]]",
                               setting);
    }
    if (is_outer && is_listed_key(key,
                                  "topics partitions producers consumers groups rate payload_bytes "
                                  "duration warmup durability keys transaction"))
        return "; it belongs in the workload table";
    if (where != "scenario" && (is_outer || is_load) &&
        is_listed_key(key, "seed repetitions network disk_model"))
        return "; it belongs at the top of the file, before the first table";
    return did_you_mean(key, known) +
           (where == "[[system]]" ? "; write a driver setting as settings.NAME" : "");
}

}  // namespace

void Problems::add(std::uint64_t line, std::string_view what) {
    // A key or value that --set has supplied has no line in the file.
    std::string text = line == 0 ? fmt::format("{} with --set: {}", path_, what)
                                 : fmt::format("{}:{}: {}", path_, line, what);
    if (lines_.empty() || lines_.back() != text) lines_.push_back(std::move(text));
}

Error Problems::error() const {
    return Error{Errc::kInvalidArgument, fmt::format("{}", fmt::join(lines_, "\n"))};
}

TomlTable::TomlTable(const toml::table& table, std::string where, Problems& problems)
    : table_(table),
      where_(std::move(where)),
      problems_(problems),
      line_(table.source().begin.line) {}

std::uint64_t TomlTable::line_of(std::string_view key) const {
    const auto found = table_.find(key_as_written(table_, key));
    return found == table_.end() ? line_ : found->first.source().begin.line;
}

void TomlTable::problem(std::string_view key, std::string_view what) {
    problems_.add(line_of(key),
                  fmt::format("{} {}: {}", where_, key_as_written(table_, key), what));
}

const toml::node* TomlTable::take(std::string_view key) {
    known_.emplace(key);
    return table_.get(key_as_written(table_, key));
}

std::string TomlTable::text(std::string_view key, std::string fallback) {
    const toml::node* node = take(key);
    if (node == nullptr) return fallback;
    if (const auto value = node->value_exact<std::string>()) return *value;
    problem(key, "must be a quoted string");
    return fallback;
}

std::string TomlTable::required_text(std::string_view key) {
    std::string value = text(key, "");
    if (value.empty()) problem(key, "is required");
    return value;
}

std::uint64_t TomlTable::checked_count(const toml::node& node, std::string_view key,
                                       std::uint64_t fallback, std::uint64_t least,
                                       std::uint64_t most) {
    const auto value = whole_number_of(key, node);
    if (!value) {
        problem(key, "must be a whole number, such as 500 or \"10k\"");
        return fallback;
    }
    if (*value < 0 || static_cast<std::uint64_t>(*value) < least ||
        static_cast<std::uint64_t>(*value) > most) {
        problem(key, fmt::format("{} is not between {} and {}", *value, least, most));
        return fallback;
    }
    return static_cast<std::uint64_t>(*value);
}

std::uint64_t TomlTable::count(std::string_view key, std::uint64_t fallback, std::uint64_t least,
                               std::uint64_t most) {
    const toml::node* node = take(key);
    return node == nullptr ? fallback : checked_count(*node, key, fallback, least, most);
}

std::vector<std::uint64_t> TomlTable::counts(std::string_view key, std::uint64_t fallback,
                                             std::uint64_t least, std::uint64_t most) {
    const toml::node* node = take(key);
    if (node == nullptr) return {fallback};
    const toml::array* array = node->as_array();
    if (array == nullptr) return {checked_count(*node, key, fallback, least, most)};
    std::vector<std::uint64_t> values;
    for (const toml::node& element : *array) {
        values.push_back(checked_count(element, key, fallback, least, most));
    }
    if (values.empty()) problem(key, "the list must not be empty");
    return values;
}

bool TomlTable::flag(std::string_view key, bool fallback) {
    const toml::node* node = take(key);
    if (node == nullptr) return fallback;
    if (const auto value = node->value_exact<bool>()) return *value;
    problem(key, "must be true or false");
    return fallback;
}

std::uint64_t TomlTable::bytes(std::string_view key, std::uint64_t fallback) {
    const toml::node* node = take(key);
    if (node == nullptr) return fallback;
    const auto parsed = parse_bytes(without_unit_of(key, *node));
    if (!parsed) problem(key, parsed.error().message);
    return parsed.value_or(fallback);
}

std::uint64_t TomlTable::duration_ns(std::string_view key, std::uint64_t fallback) {
    const toml::node* node = take(key);
    if (node == nullptr) return fallback;
    const auto parsed = parse_duration_ns(scalar_text(*node));
    if (!parsed) problem(key, parsed.error().message);
    return parsed.value_or(fallback);
}

std::vector<std::string> TomlTable::texts(std::string_view key) {
    std::vector<std::string> values;
    const toml::node* node = take(key);
    if (node == nullptr) return values;
    if (node->is_string()) return {scalar_text(*node)};
    const toml::array* array = node->as_array();
    if (array == nullptr) {
        problem(key, "must be a list of strings");
        return values;
    }
    for (const toml::node& element : *array) {
        if (const auto value = element.value_exact<std::string>()) {
            values.push_back(*value);
        } else {
            problem(key, "must be a list of strings");
        }
    }
    return values;
}

Settings TomlTable::settings(std::string_view key) {
    Settings settings;
    const toml::table* inner = table(key);
    if (inner == nullptr) return settings;
    std::vector<std::string> invalid;
    flatten(*inner, "", settings, invalid);
    for (const std::string& name : invalid) {
        problem(key, fmt::format("{} must be a string, a number, true or false", name));
    }
    return settings;
}

const toml::table* TomlTable::table(std::string_view key) {
    const toml::node* node = take(key);
    if (node == nullptr) return nullptr;
    if (!node->is_table()) problem(key, "must be a table: { key = value, ... }");
    return node->as_table();
}

std::vector<const toml::table*> TomlTable::tables(std::string_view key) {
    std::vector<const toml::table*> found;
    const toml::node* node = take(key);
    if (node == nullptr) return found;
    const toml::array* array = node->as_array();
    if (array == nullptr || !array->is_homogeneous(toml::node_type::table)) {
        problem(key, fmt::format("must be written as [[{}]]", key));
        return found;
    }
    for (const toml::node& element : *array) found.push_back(element.as_table());
    return found;
}

void TomlTable::finish() {
    std::vector<std::string_view> known(known_.begin(), known_.end());
    // These two aliases are the usual names in a Kafka workload, so they are suggested too.
    if (known_.contains("writers")) known.emplace_back("producers");
    if (known_.contains("readers")) known.emplace_back("groups");
    for (const auto& [key, node] : table_) {
        if (known_.contains(key.str())) continue;
        const std::string_view written = key.str();
        const auto meant = std::ranges::find_if(
            known, [&](std::string_view name) { return is_same_key(name, written); });
        if (meant != known.end()) {
            const std::string_view taken = key_as_written(table_, *meant);
            if (taken != written)
                problem(written,
                        fmt::format("is another name for {}; set only one of them", taken));
            continue;
        }
        problems_.add(key.source().begin.line,
                      fmt::format("{}: unknown key \"{}\"{}", where_, key.str(),
                                  unknown_key_advice(written, where_, known)));
    }
}

}  // namespace walrus::harness
