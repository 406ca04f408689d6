#include "harness/runner/driver_check.h"

#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <optional>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/nodes.h"
#include "harness/driver/settings.h"
#include "harness/metrics/paced_clock.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kCheckedRecords = 300;
constexpr std::size_t kLargeRecordBytes = 100'000;
constexpr std::uint64_t kCheckTimeoutMs = 60'000;
constexpr std::uint64_t kCheckRetryNs = 100'000'000;
constexpr std::uint64_t kVisibilityTimeoutNs = 5'000'000'000;

// A record that was appended, and its outcome.
struct SentRecord final : Completion {
    void placed_at(std::uint64_t place) override { offset = place; }
    void done(const Status& status) override { outcome = status; }

    std::string value;
    Status outcome;
    std::optional<std::uint64_t> offset;
};

using ReadRecords = std::vector<std::pair<std::uint64_t, std::string>>;

Error check_failed(std::string message) {
    return {Errc::kIo, std::move(message)};
}

// The steps that need a running system.  Each returns what it has seen.
class RunningSystemCheck {
public:
    RunningSystemCheck(System& system, const Settings& settings)
        : system_(system),
          is_library_(settings.contains("library")),
          start_timeout_ms_(
              SettingsReader(settings).duration_ns("start_timeout", kCheckTimeoutMs * 1'000'000) /
              1'000'000) {}

    Result<std::string> create() {
        WALRUS_RETURN_IF_ERROR(system_.create_topics(2));
        return std::string("created 2 topics");
    }

    Result<std::string> append() {
        auto producer = system_.producer(0);
        if (!producer) return std::move(producer).error();
        producer_ = std::move(*producer);
        // The values are binary, and their lengths need every kind of Base64 padding.
        for (std::size_t i = 0; i < kCheckedRecords; ++i) {
            SentRecord& record = sent_.emplace_back();
            record.value.resize(i + 1 == kCheckedRecords ? kLargeRecordBytes : 40 + i);
            for (char& byte : record.value) byte = static_cast<char>(random_.next());
            const Bytes value = as_bytes(record.value);
            WALRUS_RETURN_IF_ERROR(producer_->append_async(0, std::span(&value, 1), record));
        }
        WALRUS_RETURN_IF_ERROR(producer_->drain());
        // The large record comes last, because a system may disconnect a client that sends it.
        std::string size_limit;
        if (!sent_.back().outcome) {
            size_limit =
                fmt::format("; one of {} bytes failed, probably at a size limit: {}",
                            format_count(kLargeRecordBytes), sent_.back().outcome.error().message);
            failed_value_ = std::move(sent_.back().value);
            sent_.pop_back();
        }
        for (const SentRecord& record : sent_) {
            if (record.outcome) continue;
            return check_failed(fmt::format("an append of {} bytes failed without any fault: {}",
                                            record.value.size(), record.outcome.error().message));
        }
        return fmt::format("{} records were acknowledged, {} offsets{}", sent_.size(),
                           sent_.front().offset ? "with" : "without", size_limit);
    }

    Result<std::string> read() {
        WALRUS_RETURN_IF_ERROR(expect_sent_records(system_.reader(0)));
        const auto other = read_all(system_.reader(1), 0);
        if (!other) return other.error();
        if (!other->empty()) return check_failed("a topic that got no append returned records");
        Nodes* nodes = system_.nodes();
        for (std::uint32_t node = 0; node < (nodes == nullptr ? 1 : nodes->count()); ++node) {
            const Status again =
                expect_sent_records(nodes == nullptr ? system_.reader(0) : nodes->reader(node, 0));
            if (again) continue;
            return check_failed(fmt::format("in a second read of the topic, through n{}, {}",
                                            node + 1, again.error().message));
        }
        return std::string("every record came back unchanged and in order");
    }

    Result<std::string> speed() {
        constexpr std::uint64_t kDurationNs = 500'000'000;
        const std::string record(200, 'x');
        const Bytes value = as_bytes(record);
        const std::uint64_t begin_ns = clock_.monotonic_ns();
        std::uint64_t count = 0;
        for (; clock_.monotonic_ns() < begin_ns + kDurationNs; ++count) {
            WALRUS_RETURN_IF_ERROR(producer_->append(1, std::span(&value, 1)));
        }
        return fmt::format(
            "one append at a time gives about {} records/s",
            format_count(count * 1'000'000'000 / (clock_.monotonic_ns() - begin_ns)));
    }

    Result<std::string> leader() {
        const auto found = system_.nodes()->find(Role::kLeader);
        if (!found) return found.error();
        leader_ = found->front();
        return system_.nodes()->facts(leader_).name + " is the leader";
    }

    // The records may be gone afterwards.  That depends on the system, so it is not checked here.
    Result<std::string> kill_and_restart() {
        Nodes& nodes = *system_.nodes();
        const std::string record(200, 'y');
        const Bytes value = as_bytes(record);
        const auto append_one = [&] {
            Status appended = producer_->append(0, std::span(&value, 1));
            if (appended || appended.error().code != Errc::kPoisoned) return appended;
            if (auto renewed = system_.producer(0)) producer_ = std::move(*renewed);
            return appended;
        };
        ::kill(nodes.facts(leader_).pid, SIGKILL);
        WALRUS_RETURN_IF_ERROR(await([&]() -> Status {
            return nodes.wait_ready(leader_, 1) ? check_failed("the node survived SIGKILL")
                                                : Status();
        }));
        if (append_one() && nodes.count() == 1) {
            return check_failed(
                "an append was acknowledged while the only node was down; the client "
                "must wait for the system's acknowledgement before it replies");
        }
        WALRUS_RETURN_IF_ERROR(nodes.start(leader_));
        WALRUS_RETURN_IF_ERROR(nodes.wait_ready(leader_, start_timeout_ms_));
        if (const Status appended = await(append_one); !appended) {
            return check_failed(
                "no append succeeded after the restart, so the client probably does "
                "not reconnect: " +
                appended.error().message);
        }
        WALRUS_RETURN_IF_ERROR(read_all(system_.reader(0), 0));
        if (is_library_) return std::string("the library opened again after kill -9");
        return std::string("the client survived kill -9 of the leader, and reconnected");
    }

    // Finds the mistakes of an adapter that a fault run would blame on its library.
    Result<std::string> reopen() {
        Nodes& nodes = *system_.nodes();
        const auto append_one = [&](const char* text) {
            SentRecord& record = sent_.emplace_back();
            record.value = text;
            const Bytes value = as_bytes(record.value);
            return producer_->append(0, std::span(&value, 1));
        };
        WALRUS_RETURN_IF_ERROR(append_one("before the clean restart"));
        WALRUS_RETURN_IF_ERROR(system_.stop());
        if (files_below(nodes.facts(0).data).empty())
            return check_failed(
                "the directory {data} is empty; the library must keep its files there");
        WALRUS_RETURN_IF_ERROR(nodes.start(0));
        WALRUS_RETURN_IF_ERROR(nodes.wait_ready(0, start_timeout_ms_));
        WALRUS_RETURN_IF_ERROR(append_one("after the clean restart"));
        if (const Status kept = expect_sent_records(system_.reader(0)); !kept) {
            return check_failed(fmt::format(
                "after a clean restart, {}; the adapter must continue after the last stored record",
                kept.error().message));
        }
        return std::string("a clean restart kept every record");
    }

private:
    // Repeats `attempt` until it succeeds, the client is broken, or the time is up.
    Status await(const std::function<Status()>& attempt) {
        const std::uint64_t deadline_ns = clock_.monotonic_ns() + kCheckTimeoutMs * 1'000'000;
        for (;;) {
            Status status = attempt();
            if (status || !system_.check_client() || clock_.monotonic_ns() > deadline_ns)
                return status;
            clock_.wait_until(clock_.monotonic_ns() + kCheckRetryNs);
        }
    }

    // Reads to the end of the topic.  It waits a little if the end comes before `expected` records.
    Result<ReadRecords> read_all(Result<std::unique_ptr<Reader>> reader, std::size_t expected) {
        if (!reader) return std::move(reader).error();
        ReadRecords records;
        const std::uint64_t deadline_ns = clock_.monotonic_ns() + kVisibilityTimeoutNs;
        while (records.size() <= 10 * kCheckedRecords) {
            const auto count = (*reader)->read_at([&](std::uint64_t offset, Bytes value) {
                records.emplace_back(
                    offset, std::string(reinterpret_cast<const char*>(value.data()), value.size()));
            });
            if (!count) return count.error();
            if (*count > 0) continue;
            if (records.size() >= expected || clock_.monotonic_ns() > deadline_ns) break;
            clock_.wait_until(clock_.monotonic_ns() + kCheckRetryNs);
        }
        return records;
    }

    Status expect_sent_records(Result<std::unique_ptr<Reader>> reader) {
        auto records = read_all(std::move(reader), sent_.size());
        if (!records) return records.error();
        std::erase_if(*records, [&](const auto& record) { return record.second == failed_value_; });
        if (records->size() != sent_.size()) {
            return check_failed(fmt::format("{} records were appended, but {} were read",
                                            sent_.size(), records->size()));
        }
        for (std::size_t i = 0; i < sent_.size(); ++i) {
            const auto& [offset, value] = (*records)[i];
            if (value != sent_[i].value) {
                const bool is_other = std::ranges::count(sent_, value, &SentRecord::value) > 0;
                return check_failed(fmt::format(
                    "record {} came back {}", i + 1,
                    is_other ? "in another place; the client must keep the order of the appends"
                             : "with other bytes; values are binary, and Base64 in the protocol"));
            }
            if (sent_[i].offset.value_or(offset) == offset) continue;
            return check_failed(
                fmt::format("append returned offset {} for record {}, but read "
                            "returned offset {}",
                            *sent_[i].offset, i + 1, offset));
        }
        return {};
    }

    System& system_;
    const bool is_library_;
    const std::uint64_t start_timeout_ms_;
    PacedClock& clock_ = machine_clock();
    SeededRandom random_{1};
    std::deque<SentRecord> sent_;
    std::optional<std::string> failed_value_;  // A failed append may still have been stored.
    std::unique_ptr<Producer> producer_;  // It is destroyed before the records that it completes.
    std::uint32_t leader_ = 0;
};

// Runs the steps for one durability class.  Only a `thorough` check includes the slow ones.
Status check_durability_class(const Driver& driver, const OpenRequest& request, bool thorough,
                              const DriverStepSink& on_step) {
    std::error_code ignored;
    std::filesystem::create_directories(request.directory, ignored);
    const auto system = driver.open(request);
    const std::string started = fmt::format("start ({})", durability_name(request.durability));
    on_step(started, system ? Result<std::string>("all nodes are ready") : system.error());
    if (!system) return system.error();
    using Check = RunningSystemCheck;
    std::vector<std::pair<std::string, Result<std::string> (Check::*)()>> steps = {
        {"create", &Check::create}, {"append", &Check::append}, {"read", &Check::read}};
    if (thorough) steps.emplace_back("speed", &Check::speed);
    const bool is_external = (*system)->nodes() == nullptr;
    if (thorough && !is_external) {
        if (!request.settings.contains("library")) {
            steps.emplace_back("leader", &Check::leader);
        } else if (request.durability != Durability::kNone) {
            steps.emplace_back("reopen", &Check::reopen);
        }
        steps.emplace_back("restart", &Check::kill_and_restart);
    }
    Status outcome;
    Check check(**system, request.settings);
    for (const auto& [name, step] : steps) {
        Result<std::string> seen = (check.*step)();
        // A broken client is the cause of whatever else went wrong.
        if (const Status client = (*system)->check_client(); !client) seen = client.error();
        on_step(name, seen);
        if (seen) continue;
        outcome = seen.error();
        break;
    }
    if (!is_external) return outcome;
    const Status deleted = (*system)->delete_topics();
    on_step("delete", deleted ? Result<std::string>("deleted the topics") : deleted.error());
    return outcome ? deleted : outcome;
}

}  // namespace

Status check_driver(const Driver& driver, const Settings& settings, const std::string& directory,
                    const DriverStepSink& on_step) {
    const auto capabilities = driver.capabilities(settings);
    on_step("settings", capabilities ? Result<std::string>("version " + driver.version(settings))
                                     : capabilities.error());
    if (!capabilities) return capabilities.error();
    for (const Durability durability : capabilities->durabilities) {
        const OpenRequest request{
            .directory = fmt::format("{}/{}", directory, durability_name(durability)),
            .durability = durability,
            .settings = settings};
        WALRUS_RETURN_IF_ERROR(check_durability_class(
            driver, request, durability == capabilities->durabilities.back(), on_step));
    }
    return {};
}

}  // namespace walrus::harness
