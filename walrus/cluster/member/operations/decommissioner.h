// Decommissioner: drains, undrains and decommissions brokers, on the controller.
//
// A decommission is checked, and then recorded in the metadata so that any controller finishes it.
// The broker is drained, loses its replicas, becomes a learner, and only then is marked as removed,
// which makes it exit.  If a check fails later, the decommission is cancelled.
//
// Only one change of a broker's state is in flight at a time.  Concurrent requests therefore cannot
// each count on the broker that the other one takes away.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>

#include "walrus/cluster/member/operations/evacuation.h"

namespace walrus::member {

// Used on the main loop.  `context` must outlive it.
class Decommissioner {
    struct Job;

public:
    // The progress of one request.  Its broker must be registered.
    struct Request {
        cluster::NodeId broker = cluster::kNobody;
        std::shared_ptr<Job> job = {};
        cluster::TopicId next_for_demand = 0;  // A drain checks the partitions in slices.
        cluster::TopicId next_for_leader = 0;
        BrokerDemand demand = {};
    };

    explicit Decommissioner(const OperationContext& context) : context_(context) {}

    // Advances all decommissions by one step.  It must precede the steps of the requests.
    void step();
    // Each of these three is called until it returns a result.
    OperationStep drain(Request& request);
    OperationStep undrain(Request& request);
    OperationStep decommission(Request& request);
    // Returns the brokers that have no replicas left, and must stop voting.
    std::set<cluster::NodeId> evacuated() const;

private:
    // The decommission of one broker.  It outlives the requests that wait for it.
    struct Job {
        Job(const OperationContext& context, cluster::NodeId id) : evacuation(context, id) {}

        Evacuation evacuation;
        std::optional<Evacuation::Pass> pass;  // The last complete one before the removal.
        bool is_accepted = false;
        bool was_draining = false;  // A cancellation leaves such a broker drained.
        bool is_evacuated = false;
        bool has_no_assignments = false;
        Status status;  // An error once the job is rejected or cancelled.
        OperationStep result;
    };

    // Creates the jobs that earlier controllers recorded.
    void load_jobs();
    void advance(const cluster::Node& broker, Job& job);
    // Checks the brokers and voters as they are now, and the replicas as `pass` found them.
    Status check(cluster::NodeId broker, const Evacuation::Pass& pass) const;
    // Takes the next step of a job that has passed its checks.
    void carry_out(const cluster::Node& broker, Job& job);
    // Takes the next step of a job whose broker is removed.
    void finish(cluster::NodeId broker, Job& job);
    // Takes the next step of a job that has failed.
    void roll_back(const cluster::Node& broker, Job& job);
    // Returns true if the decommission's entry has this text, and otherwise proposes the text.
    bool record(cluster::NodeId broker, const std::string& text);
    void set_state(const cluster::Node& broker, cluster::NodeState state);
    // Returns the brokers whose decommission was accepted.
    std::set<cluster::NodeId> leaving() const;

    const OperationContext& context_;
    raft::Term term_ = 0;  // The controller's term to which the jobs belong.
    std::map<cluster::NodeId, std::shared_ptr<Job>> jobs_;
    PendingCommands pending_;
};

}  // namespace walrus::member
