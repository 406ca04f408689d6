#include "harness/resilience/fault/membership_fault.h"

#include <fmt/format.h>

#include <chrono>
#include <future>
#include <string>
#include <vector>

#include "harness/hosts/remote_host.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/fault/data_fault.h"
#include "harness/resilience/fault/node_fault.h"
#include "harness/resilience/fault/process_control.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kLookMs = 1;

// The node comes back as another member, as its operators would have it: who it was is taken out
// first.  Where members cannot change, it comes back as itself.
class ReplacedFault : public NodeFault {
public:
    using NodeFault::NodeFault;

    Result<std::string> heal() override {
        if (members() == nullptr) return NodeFault::heal();
        const auto removed = unlocked(tools_.mutex, [&] { return members()->remove(node_); });
        if (!removed) return removed;
        const auto joined = members()->join(node_);
        if (!joined) return joined;
        return *removed + "; " + *joined;
    }
    Result<std::string> await_healed() override {
        const auto ready = NodeFault::await_healed();
        if (!ready || members() == nullptr) return ready;
        const auto whole = await_recovery(
            [&](std::uint64_t timeout_ms) { return members()->await_whole(node_, timeout_ms); });
        if (!whole) return whole;
        return *ready + "; " + *whole;
    }

protected:
    Membership* members() const { return tools_.nodes.membership(); }
    // Deletes the node's data, and returns what was deleted.  Fails if there was nothing.
    Result<std::string> wipe() const {
        const NodeFacts node = facts();
        const bool has_several_disks =
            tools_.disks != nullptr && tools_.disks->disks_per_node() > 1;
        if (!node.remote) return wipe_directory(node.data, has_several_disks);
        RemoteHost& host = node.remote->host();
        const auto files = host.empty_directory(node.data);
        if (!files) return files.error();
        if (*files == 0) return Error{Errc::kNotFound, "the node has no data on " + host.name()};
        return fmt::format("deleted {} files on {}", *files, host.name());
    }
};

class WipeFault : public SignalFault<SIGKILL, ReplacedFault> {
public:
    using SignalFault::SignalFault;
    Result<std::string> inject() override {
        const auto killed = SignalFault::inject();
        if (!killed) return killed;
        const auto wiped = wipe();
        if (!wiped) return wiped;
        return *killed + "; " + *wiped;
    }
};

class DestroyFault final : public WipeFault {
public:
    using WipeFault::WipeFault;
    Result<std::string> heal() override { return std::string("the node stays down"); }
    Result<std::string> await_healed() override {
        if (!tools_.destroys_quorum) return std::string();
        return Error{Errc::kClosed, "the survivors are no majority, so they may refuse to serve"};
    }
};

// Who has nothing and is alone must neither serve nor begin a system of its own.
class WipedFirstFault final : public ReplacedFault {
public:
    using ReplacedFault::ReplacedFault;

    Result<std::string> inject() override {
        std::vector<ProcessSignal> signals;
        for (std::uint32_t node = 0; node < tools_.nodes.count(); ++node) {
            signals.emplace_back(tools_.nodes.facts(node), SIGKILL);
        }
        for (ProcessSignal& signal : signals) signal.send();
        std::string seen;
        for (ProcessSignal& signal : signals) {
            const auto killed = signal.await_effect();
            if (!killed) return killed;
            seen += *killed + "; ";
        }
        const auto wiped = wipe();
        if (!wiped) return wiped;
        WALRUS_RETURN_IF_ERROR(tools_.nodes.start(node_));
        return fmt::format("{}{}; started alone as {}", seen, *wiped, process_name(facts()));
    }
    Result<std::string> heal() override {
        const Status early = tools_.nodes.wait_ready(node_, kLookMs);
        for (std::uint32_t node = 0; node < tools_.nodes.count(); ++node) {
            if (node != node_) WALRUS_RETURN_IF_ERROR(tools_.nodes.start(node));
        }
        for (std::uint32_t node = 0; node < tools_.nodes.count(); ++node) {
            if (node == node_) continue;
            WALRUS_RETURN_IF_ERROR(unlocked(tools_.mutex, [&] {
                return tools_.nodes.wait_ready(node, tools_.start_timeout_ms);
            }));
        }
        auto healed = ReplacedFault::heal();
        if (!healed) return healed;
        if (early) {
            return Error{Errc::kAlreadyExists,
                         facts().name + " served clients while it was alone and empty"};
        }
        return "alone: " + early.error().message + "; " + *healed;
    }
};

class RecycleFault : public ReplacedFault {
public:
    using ReplacedFault::ReplacedFault;

    Result<std::string> inject() override {
        if (members() == nullptr) {
            return Error{Errc::kUnsupported, "this system does not support membership changes"};
        }
        auto removal = std::async(std::launch::async, [&] { return members()->remove(node_); });
        const auto await_start = [&] { return await_leaving(removal, poll_pause_ns(0)); };
        bool is_leaving = tools_.is_watched && unlocked(tools_.mutex, await_start);
        if (is_leaving && tools_.on_leaving) tools_.on_leaving();
        return unlocked(tools_.mutex, [&] {
            const std::uint64_t begin_ns = last_unfinished_ns_;
            while (is_leaving)
                is_leaving = await_leaving(removal, poll_pause_ns(last_unfinished_ns_ - begin_ns));
            return removal.get();
        });
    }
    Result<std::string> heal() override {
        if (members() == nullptr) return std::string("nothing was done");
        return members()->join(node_);
    }

private:
    // Polls the cluster until it shows the broker leaving, and then returns true.  Returns false
    // once `removal` is ready.  The end of `removal` does not date the end of the operation,
    // because the response can be delayed, for example by the election after a kill of the
    // controller.
    bool await_leaving(const std::future<Result<std::string>>& removal, std::uint64_t pause_ns) {
        while (removal.wait_for(std::chrono::nanoseconds(pause_ns)) != std::future_status::ready) {
            const std::uint64_t asked_ns = machine_clock().monotonic_ns();
            if (!members()->is_leaving(node_)) continue;
            last_unfinished_ns_ = asked_ns;
            return true;
        }
        return false;
    }
};

class DecommissionFault final : public RecycleFault {
public:
    using RecycleFault::RecycleFault;
    Result<std::string> heal() override { return std::string("no broker replaces the node"); }
    Result<std::string> await_healed() override { return std::string(); }
};

}  // namespace

std::unique_ptr<Fault> make_membership_fault(const FaultPlan& plan, const FaultTools& tools,
                                             std::uint32_t node) {
    switch (plan.kind) {
        case FaultKind::kRecycle: return std::make_unique<RecycleFault>(tools, node);
        case FaultKind::kDecommission: return std::make_unique<DecommissionFault>(tools, node);
        case FaultKind::kWipedFirst: return std::make_unique<WipedFirstFault>(tools, node);
        case FaultKind::kDestroy: return std::make_unique<DestroyFault>(tools, node);
        default: return std::make_unique<WipeFault>(tools, node);
    }
}

}  // namespace walrus::harness
