#include "harness/resilience/fault/disk_fault.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/driver/supervised_process.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/fault/node_fault.h"
#include "harness/resilience/fault/process_control.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kPatienceNs = 20'000'000'000;  // For the load to meet the fault.
constexpr std::uint64_t kLookNs = 1'000'000;
constexpr std::uint64_t kOnItsWayNs = 100'000'000;

// A machine boots after a power cut.  A system can tell from the new boot id that the page cache
// was lost, and not only its process.
Status renew_boot_id(const NodeFacts& node) {
    if (node.boot_id_file.empty() || !read_whole_file(kBootIdPath)) return {};
    const auto id = read_whole_file("/proc/sys/kernel/random/uuid");
    return id ? write_whole_file(node.boot_id_file, *id) : id.error();
}

class DiskFault : public NodeFault {
public:
    DiskFault(const FaultPlan& plan, const FaultTools& tools, std::uint32_t node)
        : NodeFault(tools, node), plan_(plan) {}

    Result<std::string> inject() final {
        if (tools_.disk == nullptr)
            return Error{Errc::kUnsupported,
                         "the nodes do not run on the fault injection file system"};
        return inject_on(*tools_.disk);
    }

protected:
    virtual Result<std::string> inject_on(FaultDisk& disk) = 0;

    // Stalls the node's syncs, so that nothing more becomes durable, and returns the signal that
    // kills the node.
    ProcessSignal& prepare_cut(FaultDisk& disk) {
        if (!kill_) stalled_ = disk.stall_syncs(facts().data);
        return kill_.emplace(facts().pid, SIGKILL);
    }

    // Kills the node and fails its syncs, unless that has been done.  It follows prepare_cut().
    void power_off(FaultDisk& disk) {
        if (off_ns_ != 0) return;
        kill_->send();
        off_ns_ = machine_clock().monotonic_ns();
        if (stalled_) stalled_ = disk.power_off(facts().data);
    }

    // Kills the node, unless it ended by itself, and cuts its power.
    Result<std::string> cut_power(FaultDisk& disk) {
        if (!kill_) prepare_cut(disk);
        power_off(disk);
        WALRUS_RETURN_IF_ERROR(stalled_);
        const PowerCutRecord origin{
            .fault = tools_.fault_id, .node = facts().name, .at_ns = off_ns_};
        const auto killed = kill_->await_effect();
        // What it had given to the kernel may still be on its way, and would overtake the cut.
        machine_clock().wait_until(machine_clock().monotonic_ns() + kOnItsWayNs);
        const PowerLoss loss{.directory = facts().data,
                             .torn_bytes = plan_.torn_bytes,
                             .seed = tools_.random.next()};
        const auto lost = tools_.power_cuts == nullptr
                              ? disk.cut_power(loss)
                              : tools_.power_cuts->cut_power(disk, loss, origin);
        if (!killed && killed.error().code != Errc::kNotFound) return killed;
        if (!lost) return lost.error();
        WALRUS_RETURN_IF_ERROR(renew_boot_id(facts()));
        return (killed ? *killed : killed.error().message) + "; " + lost->summary();
    }

    // Waits until the load has met the fault; returns where it did last.
    Result<std::string> await_hit(FaultDisk& disk, std::uint64_t hits_before) {
        Result<DiskFacts> now = DiskFacts{};
        const bool is_over = machine_clock().poll_until(kPatienceNs, kLookNs, [&] {
            now = disk.facts();
            return !now || now->hits > hits_before;
        });
        if (!is_over) return Error{Errc::kTimeout, "nothing was written meanwhile"};
        if (!now) return now.error();
        return now->last_hit;
    }

    const FaultPlan plan_;

private:
    std::optional<ProcessSignal> kill_;
    Status stalled_;
    std::uint64_t off_ns_ = 0;
};

class PowerLossFault final : public DiskFault {
public:
    using DiskFault::DiskFault;
    ProcessSignal* prepare() override {
        return tools_.disk == nullptr ? nullptr : &prepare_cut(*tools_.disk);
    }
    void after_signals() override {
        if (tools_.disk != nullptr) power_off(*tools_.disk);
    }
    Result<std::string> inject_on(FaultDisk& disk) override { return cut_power(disk); }
};

// Cuts the power of a node whose disks are real ext4 volumes.
class VolumePowerLossFault final : public SignalFault<SIGKILL> {
public:
    using SignalFault::SignalFault;
    Result<std::string> inject() override {
        const auto killed = SignalFault::inject();
        if (!killed) return killed;
        WALRUS_RETURN_IF_ERROR(tools_.disks->cut_power(node_));
        WALRUS_RETURN_IF_ERROR(renew_boot_id(facts()));
        return *killed + "; ext4 was shut down without a flush";
    }
};

// What that sync was for is gone: the node may have acknowledged nothing that depends on it, then
// or later, and it is brought back without it.
class EioOnSyncFault final : public DiskFault {
public:
    using DiskFault::DiskFault;
    Result<std::string> inject_on(FaultDisk& disk) override {
        const auto before = disk.facts();
        if (!before) return before.error();
        WALRUS_RETURN_IF_ERROR(disk.fail_syncs(facts().data, 1));
        const auto hit = await_hit(disk, before->hits);
        if (!hit) return hit;
        return *hit + ": failed with EIO";
    }
    Result<std::string> heal() override {
        WALRUS_RETURN_IF_ERROR(tools_.disk->heal(facts().data));
        const auto lost = cut_power(*tools_.disk);
        if (!lost) return lost;
        const auto started = DiskFault::heal();
        if (!started) return started;
        return *lost + "; " + *started;
    }
};

class SlowDiskFault final : public DiskFault {
public:
    using DiskFault::DiskFault;
    Result<std::string> inject_on(FaultDisk& disk) override {
        const auto before = disk.facts();
        if (!before) return before.error();
        WALRUS_RETURN_IF_ERROR(disk.slow_down(facts().data, plan_.delay_ns / 1'000'000));
        const auto hit = await_hit(disk, before->hits);
        if (!hit) return hit;
        return fmt::format("{}: took {} longer", *hit, format_duration(plan_.delay_ns));
    }
    Result<std::string> heal() override {
        const auto slow = tools_.disk->facts();
        WALRUS_RETURN_IF_ERROR(tools_.disk->heal(facts().data));
        const std::uint64_t hits = slow ? slow->hits : 0;
        return restart_if_exited(fmt::format("{} operations were slow", hits));
    }
};

// Returns the number of bytes that the data directories need to hold the acknowledged records.
std::uint64_t required_bytes(const ResilienceLoad& load, std::uint64_t acknowledged,
                             std::uint64_t bytes_elsewhere) {
    // No codec shrinks the two checksums of a record, or its random bytes.  Only a quarter of the
    // random bytes is required, because a system may still buffer its latest records.
    constexpr std::uint64_t kChecksumBytes = 8;
    const std::uint64_t random_bytes =
        load.stream.payload_file.empty()
            ? load.payload_bytes * (100 - load.stream.compressible_percent) / 100
            : 0;
    const std::uint64_t all_bytes = acknowledged * std::max(kChecksumBytes, random_bytes);
    return bytes_elsewhere >= all_bytes ? all_bytes
                                        : acknowledged * std::max(kChecksumBytes, random_bytes / 4);
}

Error records_are_elsewhere(std::uint64_t acknowledged, std::uint64_t written) {
    return Error{Errc::kNotFound,
                 fmt::format("the disk fault did not reach the records: {} were acknowledged, but "
                             "only {} was written to the nodes' data directories; configure the "
                             "system to store its records in {{data}}",
                             format_count(acknowledged), format_bytes(written))};
}

}  // namespace

std::unique_ptr<Fault> make_disk_fault(const FaultPlan& plan, const FaultTools& tools,
                                       std::uint32_t node) {
    if (plan.kind == FaultKind::kPowerLoss && tools.disks != nullptr && tools.disks->has_volumes())
        return std::make_unique<VolumePowerLossFault>(tools, node);
    switch (plan.kind) {
        case FaultKind::kEioOnSync: return std::make_unique<EioOnSyncFault>(plan, tools, node);
        case FaultKind::kSlowDisk: return std::make_unique<SlowDiskFault>(plan, tools, node);
        default: return std::make_unique<PowerLossFault>(plan, tools, node);
    }
}

std::uint64_t bytes_outside_data(const Nodes& nodes) {
    namespace fs = std::filesystem;
    std::uint64_t bytes = 0;
    for (std::uint32_t node = 0; node < nodes.count(); ++node) {
        const NodeFacts facts = nodes.facts(node);
        std::error_code error;
        for (fs::recursive_directory_iterator entry(fs::path(facts.log).parent_path(), error), end;
             entry != end; entry.increment(error)) {
            if (entry->path() == facts.data) entry.disable_recursion_pending();
            if (entry->path() == facts.data || entry->path() == facts.log) continue;
            const std::uint64_t size = entry->file_size(error);
            if (!error) bytes += size;
        }
    }
    return bytes;
}

Status check_records_on_disk(FaultDisk& disk, const ResilienceLoad& load,
                             std::uint64_t acknowledged, std::uint64_t bytes_elsewhere) {
    const std::uint64_t required = required_bytes(load, acknowledged, bytes_elsewhere);
    auto written = disk.written_bytes();
    if (written && *written < required) {
        disk.write_back_mappings();
        written = disk.written_bytes();
    }
    if (!written) return std::move(written).error();
    if (*written >= required) return {};
    return records_are_elsewhere(acknowledged, *written);
}

Status check_records_in_data(const Nodes& nodes, const ResilienceLoad& load,
                             std::uint64_t acknowledged) {
    std::uint64_t stored = 0;
    for (std::uint32_t node = 0; node < nodes.count(); ++node)
        stored += stored_bytes(nodes.facts(node).data);
    if (stored >= required_bytes(load, acknowledged, bytes_outside_data(nodes))) return {};
    return records_are_elsewhere(acknowledged, stored);
}

}  // namespace walrus::harness
