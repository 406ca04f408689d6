// The rules that find a saturated thread, host, link or disk in one observation.
#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "harness/driver/settings.h"
#include "harness/report/limit_classifier.h"
#include "harness/report/table_model.h"
#include "harness/workload/client_limit.h"

namespace walrus::harness {
namespace {

// The system and its clients fill the host if they use this share of its CPUs.
constexpr double kOwnHostShare = 0.7;
// A host that others fill is the limit only if a thread of the system waits this much for a CPU.
constexpr double kStarvedThreadShare = 0.5;
// A connection is held back by its receiver, and not by the network, above this share of the time.
constexpr double kMaxReceiverLimitedShare = 0.1;
// Nagle's algorithm and corking hold back less than this.
constexpr std::uint64_t kMinQueuedLinkBytes = 16'384;
// A disk's traffic must match the system's.  Below this range, other processes keep the disk busy.
// Above it, the page cache absorbs the writes, and the system does not wait for the disk.
constexpr double kMinOwnDiskShare = 0.5;
// A small synced append makes the file system write its journal too.
constexpr double kMinOwnSyncedDiskShare = 0.1;
constexpr double kMaxOwnDiskShare = 1.5;
// Disks transfer about this much in the time of one small sync or request.
constexpr std::uint64_t kSmallSyncBytes = 131'072;
constexpr std::uint64_t kSmallRequestBytes = 65'536;
constexpr double kMostOfTheTime = 0.6;

// Returns the name that the threads of a pool share.
std::string pool_name(const ThreadCpu& thread) {
    return thread.name.substr(0, thread.name.find_last_not_of("0123456789-") + 1);
}

class ResourceRules {
public:
    ResourceRules(const ResourceUse& use, const LimitContext& context)
        : use_(use), context_(context) {
        for (const ThreadCpu& thread : use.threads) {
            const bool spins =
                context.has_spinning_load && (thread.name == "writer" || thread.name == "reader");
            if (spins || is_compiler_thread(thread)) continue;
            if (!thread_) {
                thread_ = thread;
            } else if (context.is_serial && pool_name(thread) == pool_name(*thread_)) {
                thread_->cpu_ns += thread.cpu_ns;
                thread_->wait_ns += thread.wait_ns;
                ++pool_size_;
            }
        }
    }

    Limit classify() const {
        Limit limit = find_limit();
        limit.utilization = utilization();
        return limit;
    }

private:
    Limit find_limit() const {
        if (use_.elapsed_ns < kMinJudgedNs) {
            return {.evidence = fmt::format("the measurement was shorter than {}",
                                            format_duration(kMinJudgedNs))};
        }
        // Group commit keeps a disk busy at any rate, so saturated CPUs are the better evidence.
        for (const auto rule :
             {&ResourceRules::busy_thread, &ResourceRules::filled_host, &ResourceRules::full_link,
              &ResourceRules::busy_disk, &ResourceRules::slow_sync, &ResourceRules::starved_thread,
              &ResourceRules::unattributed_use}) {
            if (auto limit = (this->*rule)()) return *limit;
        }
        return {.evidence = "no observed resource was saturated"};
    }

    double per_elapsed(std::uint64_t amount) const {
        return static_cast<double>(amount) / static_cast<double>(use_.elapsed_ns);
    }
    double share(std::uint64_t ns) const { return std::min(1.0, per_elapsed(ns)); }
    double host_share(std::uint64_t ns) const {
        return context_.host_cpus == 0 ? 0 : share(ns / context_.host_cpus);
    }
    std::string rate_text(std::uint64_t count) const {
        return short_number(per_elapsed(count) * 1e9);
    }
    std::string bandwidth_text(std::uint64_t bytes) const {
        return short_number(per_elapsed(bytes) * 1e3) + " MB/s";
    }
    const char* owner() const { return context_.is_engine ? "engine" : "broker"; }

    std::string thread_title() const {
        if (pool_size_ == 1) return fmt::format("{} thread {}", owner(), thread_->name);
        return fmt::format("{} {} threads {} in turn", pool_size_, owner(), pool_name(*thread_));
    }

    std::string thread_text() const {
        return fmt::format("{} ran for {:.0f} % of the time, and waited for a CPU for {:.0f} %",
                           thread_title(), 100 * share(thread_->cpu_ns),
                           100 * share(thread_->wait_ns));
    }

    std::string host_text() const {
        std::string text = fmt::format("the {} CPUs were {:.0f} % busy", context_.host_cpus,
                                       100 * host_share(use_.host_busy_ns));
        if (use_.system_cpu_ns > 0) {
            text += fmt::format(", the {} used {:.2f}", context_.is_engine ? "engine" : "brokers",
                                per_elapsed(use_.system_cpu_ns));
        }
        if (use_.client_cpu_ns == 0) return text;
        return fmt::format("{}, and the clients used {:.2f}", text,
                           per_elapsed(use_.client_cpu_ns));
    }

    bool is_thread_never_idle() const {
        return thread_ && share(thread_->cpu_ns + thread_->wait_ns) >= kSaturatedShare;
    }

    std::optional<Limit> busy_thread() const {
        if (!is_thread_never_idle() || thread_->cpu_ns < thread_->wait_ns) return std::nullopt;
        // A thread that often waits for CPUs which the run itself fills would gain from more CPUs.
        if (share(thread_->cpu_ns) < kSaturatedShare && filled_host()) return std::nullopt;
        return Limit{context_.is_engine ? LimitKind::kEngineThread : LimitKind::kBrokerThread,
                     thread_text()};
    }

    std::optional<Limit> filled_host() const {
        if (context_.has_spinning_load || host_share(use_.host_busy_ns) < kSaturatedHostShare ||
            host_share(use_.system_cpu_ns + use_.client_cpu_ns) < kOwnHostShare) {
            return std::nullopt;
        }
        return Limit{LimitKind::kHostCpus, host_text()};
    }

    std::optional<Limit> starved_thread() const {
        if (!thread_ || share(thread_->wait_ns) < kStarvedThreadShare) return std::nullopt;
        if (!is_thread_never_idle() && host_share(use_.host_busy_ns) < kSaturatedHostShare)
            return std::nullopt;
        return Limit{LimitKind::kHostCpus, fmt::format("{}; {}", thread_text(), host_text())};
    }

    // Returns the part of the time in which a connection with a queue waited for the network.
    std::optional<double> link_share() const {
        const auto& link = use_.connection;
        if (!link || link->unsent_bytes < kMinQueuedLinkBytes ||
            share(link->receiver_limited_ns) > kMaxReceiverLimitedShare) {
            return std::nullopt;
        }
        return share(link->sending_ns - std::min(link->sending_ns, link->receiver_limited_ns));
    }

    std::optional<Limit> full_link() const {
        const double busy = link_share().value_or(0);
        if (busy < kSaturatedShare) return std::nullopt;
        const ConnectionUse& link = *use_.connection;
        return Limit{LimitKind::kLink,
                     fmt::format("the connection from {} carried {} and waited for the network for "
                                 "{:.0f} % of the time, with {} queued",
                                 link.name, bandwidth_text(link.sent_bytes), 100 * busy,
                                 format_bytes(link.unsent_bytes))};
    }

    bool is_disk_saturated() const {
        if (!use_.disk) return false;
        const std::uint64_t busy_ns = use_.disk->device.busy_ns();
        // A thread that waits for each sync takes turns with the disk, so neither is always busy.
        const bool takes_turns =
            context_.waits_for_syncs && thread_ && share(busy_ns) >= kMostOfTheTime;
        return share(busy_ns + (takes_turns ? thread_->cpu_ns + thread_->wait_ns : 0)) >=
               kSaturatedShare;
    }
    std::uint64_t disk_bytes() const {
        return use_.disk->device.read_bytes + use_.disk->device.written_bytes;
    }
    std::string disk_text() const {
        return fmt::format("disk {} was busy for {:.0f} % of the time", use_.disk->name,
                           100 * share(use_.disk->device.busy_ns()));
    }

    std::optional<Limit> busy_disk() const {
        if (!is_disk_saturated() || disk_bytes() == 0) return std::nullopt;
        const DeviceCounters& device = use_.disk->device;
        const std::uint64_t bytes = disk_bytes();
        const double own =
            static_cast<double>(use_.disk->system_bytes) / static_cast<double>(bytes);
        const double min_own = context_.waits_for_syncs ? kMinOwnSyncedDiskShare : kMinOwnDiskShare;
        if (own < min_own || own > kMaxOwnDiskShare) return std::nullopt;
        // A disk without a volatile cache gets no flushes, and each of its writes is durable.
        const std::uint64_t syncs = device.flushes > 0 ? device.flushes : device.writes;
        const std::uint64_t requests = std::max<std::uint64_t>(1, device.reads + device.writes);
        const bool has_small_requests = bytes / requests < kSmallRequestBytes;
        if (context_.waits_for_syncs && syncs > 0 &&
            (has_small_requests || bytes / syncs < kSmallSyncBytes ||
             2 * syncs * context_.sync_ns >= device.busy_ns())) {
            return Limit{
                LimitKind::kSyncs,
                fmt::format("{} with {} syncs/s, which took {} and wrote {} each", disk_text(),
                            rate_text(syncs), format_duration(device.busy_ns() / syncs),
                            format_bytes(device.written_bytes / syncs))};
        }
        return Limit{has_small_requests ? LimitKind::kDiskRequests : LimitKind::kDiskBandwidth,
                     fmt::format("{}, and transferred {} in {} requests/s", disk_text(),
                                 bandwidth_text(bytes), rate_text(requests))};
    }

    std::optional<Limit> slow_sync() const {
        if (!context_.waits_for_syncs || context_.latency_ns == 0 ||
            static_cast<double>(context_.sync_ns) <
                kMostOfTheTime * static_cast<double>(context_.latency_ns)) {
            return std::nullopt;
        }
        return Limit{
            LimitKind::kSyncs,
            fmt::format("the median append took {}, and one synced write alone takes at least {}",
                        format_duration(context_.latency_ns), format_duration(context_.sync_ns))};
    }

    // Reports a saturated disk or host for which nothing shows that the system waited.
    std::optional<Limit> unattributed_use() const {
        if (is_disk_saturated()) {
            return Limit{.evidence = fmt::format(
                             "{}, but it transferred {} while the system read and wrote {}",
                             disk_text(), bandwidth_text(disk_bytes()),
                             bandwidth_text(use_.disk->system_bytes))};
        }
        if (host_share(use_.host_busy_ns) < kSaturatedHostShare) return std::nullopt;
        return Limit{.evidence = host_text() +
                                 ", but nothing shows that the system mostly waited for a CPU"};
    }

    std::vector<Utilization> utilization() const {
        std::vector<Utilization> all;
        if (use_.elapsed_ns < kMinJudgedNs) return all;
        if (thread_) {
            all.push_back({thread_title(), share(thread_->cpu_ns), share(thread_->wait_ns)});
        }
        if (use_.disk)
            all.push_back({"disk " + use_.disk->name, share(use_.disk->device.busy_ns())});
        if (const auto busy = link_share()) all.push_back({"network link", *busy});
        if (context_.host_cpus > 0) all.push_back({"host CPUs", host_share(use_.host_busy_ns)});
        return all;
    }

    const ResourceUse& use_;
    const LimitContext& context_;
    // The busiest thread that can be a limit, or the sum of the threads that take turns with it.
    std::optional<ThreadCpu> thread_;
    std::size_t pool_size_ = 1;
};

}  // namespace

Limit saturated_resource(const ResourceUse& use, const LimitContext& context) {
    return ResourceRules(use, context).classify();
}

}  // namespace walrus::harness
