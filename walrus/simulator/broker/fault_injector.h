// FaultInjector: plans the faults of a run from its seed, injects them, and repairs them again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "walrus/simulator/broker/client_connection.h"

namespace walrus::broker_sim {

struct FaultOptions {
    std::uint64_t seed = 0;
    std::uint64_t duration_ms = 0;
    std::uint64_t mean_interval_ms = 0;  // 0 plans no faults.
    // Brokers are upgraded, and rolled back as far as this version.  The highest disables both.
    cluster::ClusterVersion oldest_version = cluster::kMaxClusterVersion;
    // If set, only the planned faults with these numbers are injected.
    std::optional<std::vector<std::uint32_t>> only = {};
};

// The plan has its own random stream, so leaving out one fault does not change the others.
class FaultInjector {
public:
    // Schedules the faults, starting now.
    FaultInjector(BrokerCluster& cluster, const FaultOptions& options);

    std::uint32_t planned() const { return planned_; }
    // Takes one step towards a healthy cluster in which every broker runs the newest build. Returns
    // what is still missing, or "".  Call it repeatedly after the last fault.
    std::string repair();

private:
    enum class Kind : std::uint8_t;
    struct Fault {
        Kind kind = {};
        std::uint64_t duration_ms = 0;
        std::uint64_t broker = 0;      // It selects one of the members.
        bool hits_controller = false;  // The controller replaces `broker` if there is one.
        std::uint64_t choice = 0;      // Decides the remaining details.
        bool fails_disk = false;       // The broker's second disk fails as well, if it has one.
    };

    void inject(const Fault& fault);
    void inject_lasting_fault(const Fault& fault, BrokerHost& target);
    // Asks the broker to move one of its partitions to one of its disks.
    void move_replicas(BrokerHost& host, std::uint64_t choice);
    void repair_disk_after(const Fault& fault, BrokerHost& target);
    // Asks a broker to move the controller, or the leadership of a partition, to `target`.
    void transfer(const Fault& fault, BrokerHost& target);
    // Restarts the broker with the build that supports cluster versions up to `version`.
    void change_build(const Fault& fault, BrokerHost& host, cluster::ClusterVersion version);
    // Waits `delay_ms`, and then starts the broker as soon as its present process has ended.
    void restart_after(BrokerHost& host, std::uint64_t delay_ms);
    // Starts the broker with its planned build, or with the newest if its directory rejects that.
    void start(BrokerHost& host);

    BrokerCluster& cluster_;
    SimContext& context_;
    const cluster::ClusterVersion oldest_version_;
    std::uint32_t planned_ = 0;
    std::uint32_t unrepaired_ = 0;                      // Faults that have not ended yet.
    std::map<NodeId, cluster::ClusterVersion> builds_;  // The build of each broker's next start.
    ClientConnection connection_{cluster_, AnyBroker()};
};

}  // namespace walrus::broker_sim
