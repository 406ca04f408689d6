#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "harness/driver/in_short.h"
#include "harness/driver/settings.h"
#include "harness/report/limit_classifier.h"
#include "harness/workload/client_limit.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

// Returns what the machine's activity shows.  It has neither threads nor connections.
ResourceUse resources_in(const RunResult& result, const ActivityDelta& activity, bool is_engine) {
    const Activity& total = activity.total;
    ResourceUse use{.elapsed_ns = activity.elapsed_ns, .host_busy_ns = total.busy_us * 1000};
    (is_engine ? use.system_cpu_ns : use.client_cpu_ns) = (total.user_us + total.system_us) * 1000;
    if (is_engine && total.device.busy_ns() > 0 && result.host.contains("device")) {
        use.disk = {result.host.at("device"), total.device, total.read_bytes + total.written_bytes};
    }
    return use;
}

// Classifies one repetition of a line.
class RepetitionLimit {
public:
    RepetitionLimit(const RunResult& result, const Line& line, const Repetition& repetition)
        : result_(result),
          row_(result.rows[line.row_index].row),
          line_(line),
          repetition_(repetition),
          write_(repetition.write) {
        const auto cpus = result.host.find("cpu_count");
        context_.host_cpus = cpus == result.host.end() ? 0 : leading_number(cpus->second);
        context_.is_engine = line.level == Level::kEngine;
        context_.waits_for_syncs = line.durability >= Durability::kDisk &&
                                   (has_append_latency(line.measure) || has_steps(line.measure));
        const Workload& workload = row_.workload;
        context_.is_serial = workload.stream.partitions == 1 && workload.topics == 1 &&
                             workload.readers == 0 && line.stream.replication == 1 &&
                             has_append_latency(line.measure);
        // Other load on the host inflates the median, so the fastest write shows the disk's own
        // time.
        const FloorResult& floor = repetition.floor.measured() ? repetition.floor : result.floor;
        if (line.floor_p50_ns > 0) {
            const Histogram& synced =
                floor.overwrite_ns.count() > 0 ? floor.overwrite_ns : floor.append_ns;
            context_.sync_ns = synced.min();
        }
        if (has_append_latency(line.measure) && write_.offered_rate_per_s == 0)
            context_.latency_ns = write_.latency_ns.quantile(0.5);
    }

    Limit classify() {
        if (line_.measure == Measure::kFootprint) return {.evidence = "a footprint has no load"};
        if (line_.measure == Measure::kScan || line_.measure == Measure::kRestart)
            return judge(resources_in(result_, repetition_.read_back.activity, context_.is_engine));
        if (has_steps(line_.measure)) return of_longest_step();
        if (!write_.search.empty()) return of_search();
        return of_window();
    }

private:
    // Returns the saturated resource.  If there is none, it adds what could not be observed.
    Limit judge(ResourceUse use) const {
        if (use.elapsed_ns == 0) return {.evidence = "the bundle has no use of resources"};
        // For a server without local processes, the harness has measured itself like an engine.
        if (!context_.is_engine && use.client_cpu_ns == 0) {
            use.client_cpu_ns = std::exchange(use.system_cpu_ns, 0);
            use.threads.clear();
            use.disk.reset();
        }
        Limit limit = saturated_resource(use, context_);
        if (limit.kind != LimitKind::kUnknown || use.elapsed_ns < kMinJudgedNs) return limit;
        if (write_.effective_config.contains(kExternalCluster) && use.system_cpu_ns == 0) {
            limit.evidence += "; the brokers' threads and disks are not visible from this host";
        } else if (use.threads.empty() || !use.disk) {
            limit.evidence += fmt::format("; the system's {} were not observed",
                                          !use.threads.empty() ? "disks"
                                          : use.disk           ? "threads"
                                                               : "threads and disks");
        }
        return limit;
    }

    ResourceUse window_resources() const {
        if (write_.resources.elapsed_ns > 0) return write_.resources;
        // The activity of a backlog includes the time in which it was written.
        if (reads_backlog(line_.measure)) return {};
        ResourceUse use = resources_in(result_, write_.activity, context_.is_engine);
        use.system_cpu_ns += write_.broker.cpu_ns;
        use.threads = write_.broker.threads;
        // The processes below the harness include the Java client.
        const std::uint64_t ours_ns = write_.activity.total.ours_us * 1000;
        if (write_.broker.cpu_ns > 0 && ours_ns > use.system_cpu_ns + use.client_cpu_ns)
            use.client_cpu_ns = ours_ns - use.system_cpu_ns;
        return use;
    }

    Limit of_window() {
        const ResourceUse use = window_resources();
        const bool kept_up = is_judged_by_latency(row_) && !line_.missed_rate;
        context_.has_spinning_load =
            context_.is_engine && (kept_up || row_.workload.load == Load::kBurst);
        Limit limit = judge(use);
        if (kept_up) {
            limit.kind = LimitKind::kOfferedRate;
            limit.evidence = fmt::format("the system kept up with {} records/s",
                                         format_count(line_.offered_per_s));
        } else if (reads_backlog(line_.measure) && repetition_.read.ns < use.elapsed_ns / 2) {
            return {.evidence = "the readers caught up in less than half of the observed time"};
        }
        add_client_thread(limit);
        return limit;
    }

    // The failed steps just above the result show why no higher rate was sustained.
    Limit of_search() {
        Limit limit{.evidence = "no step of the search failed near its result"};
        for (const SearchStep& step : write_.search) {
            if (!decides_search(write_, step)) continue;
            context_.has_spinning_load =
                context_.is_engine && static_cast<double>(step.achieved_per_s) >=
                                          kReachedRateShare * static_cast<double>(step.rate_per_s);
            Limit found = judge(step.resources);
            if (limit.kind != LimitKind::kUnknown && found.kind == LimitKind::kUnknown) continue;
            limit = std::move(found);
            limit.evidence = fmt::format("in the failed step at {} records/s, {}",
                                         format_count(step.rate_per_s), limit.evidence);
        }
        return limit;
    }

    Limit of_longest_step() const {
        const StepFigures* longest = nullptr;
        for (std::size_t i = 0; i < std::min(row_.steps.size(), write_.steps.size()); ++i) {
            const StepFigures& step = write_.steps[i];
            if (row_.steps[i].measured &&
                (longest == nullptr || step.resources.elapsed_ns > longest->resources.elapsed_ns)) {
                longest = &step;
            }
        }
        if (longest == nullptr || longest->resources.elapsed_ns == 0) return judge({});
        Limit limit = judge(longest->resources);
        limit.evidence = fmt::format("in the step \"{}\", {}", longest->name, limit.evidence);
        return limit;
    }

    void add_client_thread(Limit& limit) const {
        Utilization busiest;
        for (const ClientCost& client : write_.clients) {
            if (client.elapsed_ns < kMinJudgedNs) continue;
            const auto share = [&](std::uint64_t ns) {
                return std::min(1.0,
                                static_cast<double>(ns) / static_cast<double>(client.elapsed_ns));
            };
            for (const ThreadCpu& measured : client.threads) {
                const ThreadCpu thread = without_polling(measured);
                if (is_compiler_thread(thread) || share(thread.cpu_ns) <= busiest.busy_share)
                    continue;
                busiest = {"client thread " + thread.name, share(thread.cpu_ns),
                           share(thread.wait_ns)};
            }
        }
        if (busiest.busy_share > 0) limit.utilization.insert(limit.utilization.begin(), busiest);
    }

    const RunResult& result_;
    const Row& row_;
    const Line& line_;
    const Repetition& repetition_;
    const WriteFigures& write_;
    LimitContext context_;
};

// Returns the last limit of the kind that more than half of `limits` have.
Limit majority_limit(const std::vector<Limit>& limits) {
    std::map<LimitKind, std::size_t> counts;
    for (const Limit& limit : limits) ++counts[limit.kind];
    for (auto limit = limits.rbegin(); limit != limits.rend(); ++limit) {
        const std::size_t count = counts[limit->kind];
        if (2 * count <= limits.size()) continue;
        Limit usual = *limit;
        if (count < limits.size())
            usual.evidence += fmt::format(" ({} of {} repetitions)", count, limits.size());
        return usual;
    }
    std::vector<std::string> parts;
    parts.reserve(counts.size());
    for (const auto& [kind, count] : counts)
        parts.push_back(fmt::format("{} in {}", limit_name(kind), count));
    return {
        .evidence = fmt::format("the repetitions had different limits: {}", fmt::join(parts, ", ")),
        .utilization = limits.back().utilization};
}

std::string utilization_text(const std::vector<Utilization>& all) {
    std::vector<std::string> parts;
    parts.reserve(all.size());
    for (const Utilization& each : all)
        parts.push_back(fmt::format("{} {:.0f} %", each.resource, 100 * each.busy_share));
    return parts.empty() ? "" : fmt::format(" (busy: {})", fmt::join(parts, ", "));
}

}  // namespace

Limit limit_of(const RunResult& result, const Line& line) {
    std::vector<Limit> limits;
    for (const Repetition& repetition :
         result.rows[line.row_index].systems[line.system_index].repetitions) {
        if (repetition.measured())
            limits.push_back(RepetitionLimit(result, line, repetition).classify());
    }
    if (limits.empty()) return {.evidence = "there is no result"};
    if (!line.client_limit.empty())
        return {LimitKind::kClient, line.client_limit, limits.back().utilization};
    Limit limit = majority_limit(limits);
    if (limit.kind == LimitKind::kUnknown || limit.kind == LimitKind::kOfferedRate)
        limit.evidence += utilization_text(limit.utilization);
    return limit;
}

}  // namespace walrus::harness
