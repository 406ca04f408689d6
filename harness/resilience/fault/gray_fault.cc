#include "harness/resilience/fault/gray_fault.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "harness/driver/settings.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/fault/node_fault.h"
#include "harness/resilience/network/closed_ports.h"

namespace walrus::harness {
namespace {

class GrayFault : public NodeFault {
public:
    GrayFault(FaultPlan plan, const FaultTools& tools, std::uint32_t node)
        : NodeFault(tools, node), plan_(std::move(plan)) {
        has_survived_ = true;
    }

protected:
    // Checks the effect of a cap.  A lasting cap describes the hardware under other faults, so the
    // load need not reach it.
    Status check_cap(std::string_view what, bool was_used, bool was_reached) const {
        if (was_reached || (was_used && plan_.lasts)) return {};
        if (was_used) {
            return Error{
                Errc::kNotFound,
                fmt::format("the load never reached the {}'s cap; lower the cap or raise the load",
                            what)};
        }
        return Error{
            Errc::kNotFound,
            fmt::format("the node did not use the {} during the fault; raise duration or the load",
                        what)};
    }

    const FaultPlan plan_;
};

class DiskLimitFault final : public GrayFault {
public:
    using GrayFault::GrayFault;

    Result<std::string> inject() override {
        before_ = counts();
        for (const std::uint32_t disk : disks()) tools_.disks->add_limits(node_, disk, limits());
        return fmt::format(
            "{} {} {}", plan_.disk == 0 ? "every disk" : fmt::format("disk {}", plan_.disk),
            limits().hangs ? "hangs" : "is throttled",
            tools_.disks->has_volumes() ? "as a block device under ext4" : "as a FUSE file system");
    }
    Status check_effect() override {
        return check_cap("disk", counts().requests > 0, counts().delayed > 0);
    }
    Result<std::string> heal() override {
        const std::string seen = fmt::format("{} disk requests had to wait", counts().delayed);
        for (const std::uint32_t disk : disks()) tools_.disks->remove_limits(node_, disk, limits());
        // Exiting is a legitimate response to a hung disk.
        return limits().hangs ? restart_if_exited(seen) : seen;
    }

private:
    DiskLimits limits() const {
        return {.latency_ns = plan_.delay_ns,
                .iops = plan_.iops,
                .bytes_per_s = plan_.bytes_per_s,
                .hangs = plan_.kind == FaultKind::kHungDisk};
    }
    std::vector<std::uint32_t> disks() const {
        std::vector<std::uint32_t> chosen;
        for (std::uint32_t disk = 0; disk < tools_.disks->disks_per_node(); ++disk) {
            if (plan_.disk == 0 || plan_.disk == disk + 1) chosen.push_back(disk);
        }
        return chosen;
    }
    // Returns the counts of the chosen disks since the injection.
    DiskCounts counts() const {
        DiskCounts total;
        for (const std::uint32_t disk : disks()) {
            const DiskCounts one = tools_.disks->counts(node_, disk);
            total.requests += one.requests;
            total.delayed += one.delayed;
        }
        return {.requests = total.requests - before_.requests,
                .delayed = total.delayed - before_.delayed};
    }

    DiskCounts before_;
};

class ThrottleLinkFault final : public GrayFault {
public:
    using GrayFault::GrayFault;

    Result<std::string> inject() override {
        const auto counts = tools_.shaper->counts(node_);
        if (!counts) return counts.error();
        before_ = *counts;
        begin_ns_ = machine_clock().monotonic_ns();
        WALRUS_RETURN_IF_ERROR(tools_.shaper->add_cap(node_, cap()));
        return fmt::format("the node can send {} bytes/s to its peers{}",
                           format_count(plan_.bytes_per_s),
                           plan_.includes_clients ? " and clients" : "");
    }
    Status check_effect() override {
        const auto counts = tools_.shaper->counts(node_);
        if (!counts) return counts.error();
        seen_ = fmt::format("the link carried {} bytes in {} and was full {} times",
                            format_count(counts->bytes - before_.bytes),
                            format_duration(machine_clock().monotonic_ns() - begin_ns_),
                            format_count(counts->waits - before_.waits));
        return check_cap("link", counts->bytes > before_.bytes, counts->waits > before_.waits);
    }
    Result<std::string> heal() override {
        WALRUS_RETURN_IF_ERROR(tools_.shaper->remove_cap(node_, cap()));
        return seen_;
    }

private:
    LinkCap cap() const {
        return {.bytes_per_s = plan_.bytes_per_s, .includes_clients = plan_.includes_clients};
    }

    LinkCounts before_;
    std::uint64_t begin_ns_ = 0;
    std::string seen_;
};

class ClosePortFault final : public GrayFault {
public:
    using GrayFault::GrayFault;

    Result<std::string> inject() override {
        const auto peers = plan_.peer_node
                               ? Result<std::vector<std::uint32_t>>(std::vector{*plan_.peer_node})
                               : tools_.nodes.find(plan_.peer);
        if (!peers) return peers.error();
        std::vector<Link> links;
        for (const Party peer : *peers) {
            if (peer != node_)
                links.push_back(plan_.outwards ? Link{node_, peer} : Link{peer, node_});
        }
        if (links.empty())
            return Error{Errc::kNotFound, "peer selects no node other than the target"};
        return ports_.close(*tools_.network, links);
    }
    Result<std::string> heal() override { return ports_.open(); }

private:
    ClosedPorts ports_;
};

class SlowDnsFault final : public GrayFault {
public:
    using GrayFault::GrayFault;

    Result<std::string> inject() override {
        before_ = tools_.dns->delayed_queries(node_);
        tools_.dns->add_delay(node_, static_cast<std::int64_t>(plan_.delay_ns));
        return "each DNS response is delayed by " + format_duration(plan_.delay_ns);
    }
    Status check_effect() override {
        if (tools_.dns->delayed_queries(node_) > before_) return {};
        return Error{Errc::kNotFound,
                     "no node's name was looked up; set lasts = true and restart a node meanwhile, "
                     "and use {hostname} in a driver file"};
    }
    Result<std::string> heal() override {
        tools_.dns->add_delay(node_, -static_cast<std::int64_t>(plan_.delay_ns));
        return fmt::format("{} DNS queries were delayed",
                           tools_.dns->delayed_queries(node_) - before_);
    }

private:
    std::uint64_t before_ = 0;
};

class ObjectStoreFault final : public GrayFault {
public:
    using GrayFault::GrayFault;

    Result<std::string> inject() override {
        const LinkState state{.cut = plan_.kind == FaultKind::kCutObjectStore,
                              .delay_ns = plan_.delay_ns,
                              .bytes_per_s = plan_.bytes_per_s,
                              .resets = plan_.kind == FaultKind::kFailObjectStore};
        before_ = tools_.object_store->activity(node_);
        tools_.object_store->set(node_, state);
        return fmt::format("requests to the object store {}", state.cut      ? "get no response"
                                                              : state.resets ? "fail"
                                                                             : "are slow");
    }
    Status check_effect() override {
        if (tools_.object_store->activity(node_) > before_) return {};
        return Error{Errc::kNotFound,
                     "the node did not use the object store during the fault; raise duration, or "
                     "make the system upload more often"};
    }
    Result<std::string> heal() override {
        tools_.object_store->set(node_, {});
        return std::string("requests reach the object store as before");
    }

private:
    std::uint64_t before_ = 0;
};

}  // namespace

std::optional<std::string> why_disk_limits_use_fuse(const ResilienceScenario& scenario) {
    if (std::ranges::none_of(scenario.faults, limits_disk, &FaultPlan::kind)) return std::nullopt;
    if (needs_fault_disk(scenario)) return "another fault of the scenario needs FUSE";
    const Status present = Volume::check_present();
    return present ? std::nullopt : std::optional(present.error().message);
}

std::unique_ptr<Fault> make_gray_fault(const FaultPlan& plan, const FaultTools& tools,
                                       std::uint32_t node) {
    if (is_object_store_fault(plan.kind))
        return std::make_unique<ObjectStoreFault>(plan, tools, node);
    switch (plan.kind) {
        case FaultKind::kThrottleLink:
            return std::make_unique<ThrottleLinkFault>(plan, tools, node);
        case FaultKind::kClosePort: return std::make_unique<ClosePortFault>(plan, tools, node);
        case FaultKind::kSlowDns: return std::make_unique<SlowDnsFault>(plan, tools, node);
        default: return std::make_unique<DiskLimitFault>(plan, tools, node);
    }
}

}  // namespace walrus::harness
