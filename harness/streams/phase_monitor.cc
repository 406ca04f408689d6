#include "harness/streams/phase_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kSampleNs = 10'000'000;
constexpr std::uint64_t kProgressNs = 1'000'000'000;
// Longer than a consumer's session timeout and the rebalance that follows it.
constexpr std::uint64_t kStallNs = 60'000'000'000;
// While producers continue, a group with this lag has caught up.
constexpr std::uint64_t kCaughtUpRecords = 1'000;

class PhaseMonitor {
public:
    PhaseMonitor(const MonitorTools& tools, const StreamPhase& phase)
        : tools_(tools), phase_(phase), workload_(tools.request.row.workload) {}

    Result<PhaseObservation> run() {
        WALRUS_RETURN_IF_ERROR(sample());
        last_progress_ = now_;
        WALRUS_RETURN_IF_ERROR(
            sample_until(phase_.window.begin_ns, "warming up", [] { return false; }));
        seen_.begin = moment();
        seen_.begin_activity = activity();
        const bool is_timed = phase_.produces && phase_.max_bytes == 0;
        if (phase_.produces) {
            WALRUS_RETURN_IF_ERROR(sample_until(
                phase_.window.load_end_ns(), phase_.consumes ? "measuring" : "writing the backlog",
                [&] { return !is_timed && now_.clients.busy_producers == 0; }));
        } else {
            WALRUS_RETURN_IF_ERROR(wait_for_groups("reading the backlog"));
        }
        seen_.end = moment();
        seen_.end_activity = activity();
        if (!phase_.produces && seen_.error.empty()) seen_.caught_up = seen_.end;
        if (!phase_.produces) return std::move(seen_);
        WALRUS_RETURN_IF_ERROR(sample_until(~std::uint64_t{0}, "waiting for acknowledgements",
                                            [&] { return now_.clients.busy_producers == 0; }));
        if (phase_.consumes) WALRUS_RETURN_IF_ERROR(wait_for_groups("waiting for the consumers"));
        return std::move(seen_);
    }

private:
    std::uint64_t lag() const {
        const std::uint64_t due = now_.clients.acknowledged * workload_.readers;
        return due - std::min(due, now_.clients.consumed);
    }

    PhaseMoment moment(bool scrapes = true) const {
        return {now_.at_ns, now_.clients,
                tools_.request.watches_machine
                    ? observe_resources(tools_.brokers, {})
                    : ResourceTotals{.system = observe_process_totals(tools_.brokers)},
                scrapes && phase_.scrapes_brokers && tools_.brokers.empty()
                    ? tools_.streams.scrape_brokers()
                    : std::vector<std::string>()};
    }

    Activity activity() const {
        return tools_.request.watches_machine ? observe_activity(tools_.request.device)
                                              : Activity{};
    }

    // Returns why the phase must end now, or "".
    std::string reason_to_stop() const {
        const GeneratorStatus& clients = now_.clients;
        if (!clients.error.empty()) return clients.error;
        if (tools_.is_interrupted && tools_.is_interrupted()) return kLoadInterrupted;
        // Failures before the first acknowledgement point to the setup, such as a missing ACL.
        const bool never_worked = clients.acknowledged == 0;
        // A phase without a time limit must not wait for a dead broker forever.
        const bool is_stuck = phase_.max_bytes > 0 && now_.at_ns >= acknowledged_ns_ + kStallNs;
        return !tools_.tolerates_errors || never_worked || is_stuck ? clients.first_client_error
                                                                    : "";
    }

    Status sample() {
        const std::uint64_t max_lag = workload_.stream.max_lag * workload_.readers;
        auto status = tools_.generator.status(max_lag > 0 && lag() > max_lag);
        if (!status) return std::move(status).error();
        const std::uint64_t previous_ns = now_.at_ns;
        const bool has_progress = status->acknowledged > now_.clients.acknowledged;
        now_ = {tools_.clock.monotonic_ns(), std::move(*status), {}};
        if (has_progress || previous_ns == 0) acknowledged_ns_ = now_.at_ns;
        seen_.last_status = now_.clients;
        if (seen_.error.empty()) seen_.error = reason_to_stop();
        const Window& window = phase_.window;
        if (now_.at_ns < window.begin_ns || previous_ns >= window.end_ns) return {};
        // On an overloaded machine a sample can be late.  It then stands for the intervals that
        // have none, so that they do not show a lag of zero.
        seen_.lag.resize(window.interval_of(std::min(now_.at_ns, window.end_ns - 1)) + 1, lag());
        seen_.lag.back() = lag();
        if (now_.at_ns >= window.end_ns) return {};
        const std::uint64_t tolerance = std::max(kCaughtUpRecords, phase_.rate_per_s / 10);
        if (phase_.produces && phase_.consumes && !seen_.caught_up &&
            now_.clients.consumed > seen_.begin.clients.consumed &&
            lag() <= tolerance * workload_.readers) {
            // A scrape costs the brokers CPU time, and only the cost of a backlog ends here.
            seen_.caught_up = moment(workload_.max_bytes > 0);
        }
        return {};
    }

    // Samples until the deadline, until `is_done` returns true, or until a client fails.
    template <class IsDone>
    Status sample_until(std::uint64_t deadline_ns, const char* activity, const IsDone& is_done) {
        while (seen_.error.empty() && now_.at_ns < deadline_ns && !is_done()) {
            tools_.clock.wait_until(std::min(deadline_ns, now_.at_ns + kSampleNs));
            WALRUS_RETURN_IF_ERROR(sample());
            if (now_.at_ns >= last_progress_.at_ns + kProgressNs) report_progress(activity);
        }
        return {};
    }

    // Returns the number of offsets that the groups have yet to reach.  Offsets are compared, and
    // not counts of records, so that a group that has skipped records also finishes.
    Result<std::uint64_t> offsets_left() {
        auto positions = tools_.generator.positions();
        if (!positions) return std::move(positions).error();
        if (targets_.empty()) targets_ = positions->acknowledged;
        if (now_.clients.acknowledged > 0 && std::ranges::max(targets_) == 0) {
            // With acks=0 the producers learn no offsets.
            auto ends = tools_.streams.end_offsets(tools_.topics);
            if (!ends) return std::move(ends).error();
            targets_ = std::move(*ends);
        }
        std::uint64_t left = 0;
        for (std::size_t slot = 0; slot < positions->consumed.size(); ++slot) {
            const std::size_t partition = slot % targets_.size();
            const std::int64_t position =
                std::max(positions->consumed[slot], tools_.topics.start_offsets[partition]);
            left += static_cast<std::uint64_t>(
                std::max<std::int64_t>(0, targets_[partition] - position));
        }
        return left;
    }

    Status wait_for_groups(const char* activity) {
        std::uint64_t last_left = 0;
        for (std::uint64_t moved_ns = now_.at_ns; seen_.error.empty();) {
            const auto left = offsets_left();
            if (!left) return left.error();
            if (*left == 0) return sample();
            if (std::exchange(last_left, *left) != *left) moved_ns = now_.at_ns;
            if (now_.at_ns >= moved_ns + kStallNs) {
                seen_.error = fmt::format(
                    "the consumer groups received nothing for {}, with {} acknowledged records "
                    "left",
                    format_duration(kStallNs), format_count(*left));
            }
            WALRUS_RETURN_IF_ERROR(
                sample_until(now_.at_ns + kSampleNs, activity, [] { return false; }));
        }
        return {};
    }

    void report_progress(const char* activity) {
        const PhaseMoment before = std::exchange(last_progress_, now_);
        if (!tools_.progress) return;
        const double seconds = static_cast<double>(now_.at_ns - before.at_ns) / kNsPerSecond;
        const auto rate = [&](std::uint64_t records, std::uint64_t bytes) {
            return fmt::format(
                "{}/s ({:.1f} MB/s)",
                format_count(static_cast<std::uint64_t>(static_cast<double>(records) / seconds)),
                static_cast<double>(bytes) / seconds / 1e6);
        };
        const GeneratorStatus& is = now_.clients;
        const GeneratorStatus& was = before.clients;
        std::string line = activity;
        if (phase_.produces && phase_.max_bytes == 0 && phase_.window.contains(now_.at_ns)) {
            line +=
                fmt::format(", {} s left", (phase_.window.end_ns - now_.at_ns) / kProgressNs + 1);
        }
        line += ": " + (is.busy_producers > 0 ? rate(is.acknowledged - was.acknowledged,
                                                     is.acknowledged_bytes - was.acknowledged_bytes)
                                              : rate(is.consumed - was.consumed,
                                                     is.consumed_bytes - was.consumed_bytes));
        if (workload_.readers > 0) line += ", lag " + format_count(lag() / workload_.readers);
        if (is.client_errors > 0) line += ", errors " + format_count(is.client_errors);
        tools_.progress(line);
    }

    const MonitorTools& tools_;
    const StreamPhase& phase_;
    const Workload& workload_;
    PhaseMoment now_;
    PhaseMoment last_progress_;
    std::uint64_t acknowledged_ns_ = 0;  // When the latest acknowledgement was seen.
    std::vector<std::int64_t> targets_;  // By partition, the offset that the groups must reach.
    PhaseObservation seen_;
};

}  // namespace

Result<PhaseObservation> monitor_phase(const MonitorTools& tools, const StreamPhase& phase) {
    return PhaseMonitor(tools, phase).run();
}

}  // namespace walrus::harness
