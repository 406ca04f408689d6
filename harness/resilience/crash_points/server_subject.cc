#include <fmt/format.h>
#include <signal.h>

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <list>
#include <mutex>
#include <tuple>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/nodes.h"
#include "harness/driver/process_tree.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/crash_points/subject.h"
#include "harness/runner/child.h"
#include "harness/runner/child_process.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kExitPollNs = 200'000;
constexpr std::uint64_t kKillTimeoutNs = 60'000'000'000;

// The appends of one call of Subject::append().  It must outlive their producer.
struct AppendBurst {
    struct Append final : Completion {
        Append(AppendBurst& owner, std::uint64_t number) : burst(owner), record(number) {}
        void done(const Status& status) override {
            const std::lock_guard lock(burst.mutex);
            if (status && burst.on_acknowledged) burst.on_acknowledged(record);
            if (burst.result) burst.result = status;
            ++burst.completed;
            burst.changed.notify_one();
        }
        AppendBurst& burst;
        std::uint64_t record = 0;
    };

    std::mutex mutex;
    std::condition_variable changed;
    Subject::OnAcknowledged on_acknowledged;
    std::list<Append> appends;
    std::size_t completed = 0;
    Status result;
};

class ServerSubject final : public Subject {
public:
    ServerSubject(const Registry& registry, Job job, NumberedRecords records)
        : registry_(registry), job_(std::move(job)), records_(records) {}

    Status start(std::uint64_t timeout_ms) override {
        if (system_ != nullptr) {
            std::error_code ignored;
            std::filesystem::resize_file(node().log, 0, ignored);
            WALRUS_RETURN_IF_ERROR(system_->nodes()->start(0));
            return system_->nodes()->wait_ready(0, timeout_ms);
        }
        auto opened = open_system(registry_, job_);
        if (!opened) return std::move(opened).error();
        if ((*opened)->nodes() == nullptr)
            return Error{Errc::kUnsupported, "the driver does not start the system's process"};
        system_ = std::move(*opened);
        return {};
    }

    Status create_topic(std::uint64_t) override {
        WALRUS_RETURN_IF_ERROR(system_->create_topics(1));
        if (config_.empty()) config_ = system_->effective_config();
        return {};
    }

    Result<RecordNumbers> read(std::uint64_t timeout_ms) override {
        WALRUS_RETURN_IF_ERROR(system_->forget_consumed_records());
        return read_record_numbers(*system_, records_, timeout_ms);
    }

    Status append(std::uint64_t begin, std::uint64_t end, const OnAcknowledged& on_acknowledged,
                  std::uint64_t timeout_ms) override {
        if (producer_ == nullptr) {
            auto made = system_->producer(0);
            if (!made) return std::move(made).error();
            producer_ = std::move(*made);
        }
        AppendBurst& burst = bursts_.emplace_back();
        burst.on_acknowledged = on_acknowledged;
        for (std::uint64_t record = begin; record < end; ++record) {
            const std::string value = records_.value_of(record);
            const Bytes bytes = as_bytes(value);
            Completion& completion = burst.appends.emplace_back(burst, record);
            if (const Status sent = producer_->append_async(0, {&bytes, 1}, completion); !sent)
                completion.done(sent);
        }
        Status status = await(burst, timeout_ms);
        if (status) return status;
        producer_.reset();
        return has_ended(node().pid) ? Error{Errc::kClosed, status.error().message}
                                     : status.error();
    }

    void stop(std::uint64_t timeout_ms) override {
        producer_.reset();
        // A library closes its store at the end of its input, and has no signal handler.
        if (config_.contains("library")) {
            std::ignore = system_->stop();
            return;
        }
        const NodeFacts facts = node();
        if (facts.pid > 0 && !has_ended(facts.pid)) ::kill(facts.pid, facts.stop_signal);
        machine_clock().poll_until(timeout_ms * 1'000'000, 10 * kExitPollNs,
                                   [&] { return has_ended(facts.pid); });
    }

    std::string kill() override {
        if (system_ == nullptr) return "";
        const NodeFacts facts = node();
        std::vector<pid_t> processes;
        if (facts.pid > 0 && !has_ended(facts.pid)) processes = process_tree(facts.pid);
        for (const pid_t process : processes) ::kill(process, SIGKILL);
        // The supervisor reports the status when the last thread and the last descendant are gone.
        system_->nodes()->collected_status(0);
        machine_clock().poll_until(kKillTimeoutNs, kExitPollNs,
                                   [&] { return std::ranges::all_of(processes, has_ended); });
        producer_.reset();
        bursts_.clear();
        return read_whole_file(facts.log).value_or("");
    }

    Status check_client() override { return system_ ? system_->check_client() : Status(); }

    Traits traits() const override {
        const bool is_kafka = system_ != nullptr && system_->streams() != nullptr;
        return {.can_recreate_topic = !is_kafka,
                .has_destructive_reads = config_.contains("destructive_reads"),
                .has_lagging_reads = is_kafka};
    }

private:
    NodeFacts node() const { return system_->nodes()->facts(0); }

    // Waits for the burst, but not for a client that keeps retrying after the node has exited.
    Status await(AppendBurst& burst, std::uint64_t timeout_ms) const {
        constexpr std::uint64_t kPollMs = 20;
        const pid_t pid = node().pid;
        std::unique_lock lock(burst.mutex);
        const auto is_complete = [&] { return burst.completed == burst.appends.size(); };
        for (std::uint64_t ms = 0; ms < timeout_ms && noted_signal() == 0; ms += kPollMs) {
            if (burst.changed.wait_for(lock, std::chrono::milliseconds(kPollMs), is_complete) ||
                has_ended(pid))
                break;
        }
        burst.on_acknowledged = nullptr;
        if (is_complete()) return burst.result;
        if (has_ended(pid)) return Error{Errc::kClosed, "the system exited during an append"};
        return Error{Errc::kTimeout,
                     fmt::format("an append got no response within {} ms", timeout_ms)};
    }

    const Registry& registry_;
    const Job job_;
    const NumberedRecords records_;
    std::unique_ptr<System> system_;
    Settings config_;
    std::list<AppendBurst> bursts_;
    std::unique_ptr<Producer> producer_;
};

}  // namespace

std::unique_ptr<Subject> make_server_subject(const Registry& registry, Job job,
                                             NumberedRecords records) {
    return std::make_unique<ServerSubject>(registry, std::move(job), records);
}

Result<RecordNumbers> read_record_numbers(System& system, NumberedRecords records,
                                          std::uint64_t timeout_ms) {
    RecordNumbers numbers;
    const auto reader = system.reader(0);
    if (!reader && reader.error().code == Errc::kNotFound) return numbers;
    if (!reader) return reader.error();
    const std::uint64_t begin_ns = machine_clock().monotonic_ns();
    while ((machine_clock().monotonic_ns() - begin_ns) / 1'000'000 < timeout_ms) {
        const auto count =
            (*reader)->read([&](Bytes value) { numbers.push_back(records.identify(value)); });
        if (!count) return count.error();
        if (*count == 0) return numbers;
    }
    return Error{Errc::kTimeout,
                 fmt::format("a read did not reach the end of the topic within {} ms", timeout_ms)};
}

}  // namespace walrus::harness
