// Describes the administrative requests of the Kafka protocol for the audit log.
//
// audit() runs on the main loop, just before the request's handler.  It notes the old values, and
// makes the call record one event for each object when the response is sent.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

void audit(const Context& context, const wire::CreateTopicsRequest& request, Call& call);
void audit(const Context& context, const wire::DeleteTopicsRequest& request, Call& call);
void audit(const Context& context, const wire::CreatePartitionsRequest& request, Call& call);
void audit(const Context& context, const wire::AlterConfigsRequest& request, Call& call);
void audit(const Context& context, const wire::IncrementalAlterConfigsRequest& request, Call& call);
void audit(const Context& context, const wire::DeleteRecordsRequest& request, Call& call);
void audit(const Context& context, const wire::AlterReplicaLogDirsRequest& request, Call& call);
void audit(const Context& context, const wire::AlterPartitionReassignmentsRequest& request,
           Call& call);
void audit(const Context& context, const wire::ElectLeadersRequest& request, Call& call);
void audit(const Context& context, const wire::WriteTxnMarkersRequest& request, Call& call);

void audit(const Context& context, const wire::CreateAclsRequest& request, Call& call);
void audit(const Context& context, const wire::DeleteAclsRequest& request, Call& call);
void audit(const Context& context, const wire::AlterUserScramCredentialsRequest& request,
           Call& call);
void audit(const Context& context, const wire::AlterClientQuotasRequest& request, Call& call);

void audit(const Context& context, const wire::DeleteGroupsRequest& request, Call& call);
void audit(const Context& context, const wire::OffsetDeleteRequest& request, Call& call);
void audit(const Context& context, const wire::AlterShareGroupOffsetsRequest& request, Call& call);
void audit(const Context& context, const wire::DeleteShareGroupOffsetsRequest& request, Call& call);
// Only the removal of static members by their instance ids is administrative.
void audit(const Context& context, const wire::LeaveGroupRequest& request, Call& call);

// The last successful commit of a connection that is not a member of the group.
struct StandaloneCommit {
    std::string group = {};
    std::uint64_t time_ms = 0;
};
// A tool resets offsets with the same request with which a consumer with a manual assignment
// commits.  Such a commit is audited unless it continues a steady series on its connection.
void audit(const Context& context, const wire::OffsetCommitRequest& request, Call& call,
           std::shared_ptr<StandaloneCommit>& last);

}  // namespace walrus::node::kafka
