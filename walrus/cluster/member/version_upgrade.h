// VersionUpgrade: one broker's part in raising the cluster version (metadata/cluster_version.h).
//
// Every broker announces what it supports, keeps its member file in step with the target version,
// and confirms the target.  The controller also proposes the steps of the procedure.
#pragma once

#include <functional>
#include <utility>

#include "walrus/cluster/member/member.h"
#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::member {

// Used on the event loop only.
class VersionUpgrade {
public:
    // Everything that is referred to outlives the object.
    struct Parts {
        const cluster::ClusterState& state;
        cluster::LeaderId self;
        cluster::ClusterVersion max_version = cluster::kMaxClusterVersion;
        bool holds = false;
        std::function<void(cluster::CommandBody, ProposeCallback)> propose;
        // Makes the member file require this version.  Returns true once that is durable.
        std::function<bool(cluster::ClusterVersion)> require_in_file;
    };
    explicit VersionUpgrade(Parts parts) : parts_(std::move(parts)) {}

    // Takes the next step, if there is one.  Call it only while this run is registered: the state
    // is then newer than anything that an earlier run has confirmed.
    void tick(bool is_controller);

private:
    // Proposes `command`.  tick() does nothing until its outcome is known.
    void propose(cluster::SetNotes command);
    // Writes a log line if the version has changed since the last call.
    void log_change(const cluster::VersionState& state);

    const Parts parts_;
    bool proposing_ = false;
    cluster::ClusterVersion logged_version_ = 0;
};

}  // namespace walrus::member
