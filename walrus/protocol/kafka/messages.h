// Every request that we know, with its response.
#pragma once

#include <tuple>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/protocol/kafka/access_messages.h"
#include "walrus/protocol/kafka/admin_messages.h"
#include "walrus/protocol/kafka/cluster_messages.h"
#include "walrus/protocol/kafka/config_messages.h"
#include "walrus/protocol/kafka/consumer_group_messages.h"
#include "walrus/protocol/kafka/fetch_messages.h"
#include "walrus/protocol/kafka/group_admin_messages.h"
#include "walrus/protocol/kafka/group_messages.h"
#include "walrus/protocol/kafka/layout_messages.h"
#include "walrus/protocol/kafka/log_messages.h"
#include "walrus/protocol/kafka/offset_messages.h"
#include "walrus/protocol/kafka/placement_messages.h"
#include "walrus/protocol/kafka/produce_messages.h"
#include "walrus/protocol/kafka/sasl_messages.h"
#include "walrus/protocol/kafka/share_fetch_messages.h"
#include "walrus/protocol/kafka/share_group_messages.h"
#include "walrus/protocol/kafka/transaction_messages.h"
#include "walrus/protocol/kafka/user_messages.h"

namespace walrus::protocol::kafka {

// In the order of kApis.
// clang-format off
using Exchanges = std::tuple<
    std::pair<ProduceRequest, ProduceResponse>,
    std::pair<FetchRequest, FetchResponse>,
    std::pair<ListOffsetsRequest, ListOffsetsResponse>,
    std::pair<MetadataRequest, MetadataResponse>,
    std::pair<OffsetCommitRequest, OffsetCommitResponse>,
    std::pair<OffsetFetchRequest, OffsetFetchResponse>,
    std::pair<FindCoordinatorRequest, FindCoordinatorResponse>,
    std::pair<JoinGroupRequest, JoinGroupResponse>,
    std::pair<HeartbeatRequest, HeartbeatResponse>,
    std::pair<LeaveGroupRequest, LeaveGroupResponse>,
    std::pair<SyncGroupRequest, SyncGroupResponse>,
    std::pair<DescribeGroupsRequest, DescribeGroupsResponse>,
    std::pair<ListGroupsRequest, ListGroupsResponse>,
    std::pair<SaslHandshakeRequest, SaslHandshakeResponse>,
    std::pair<ApiVersionsRequest, ApiVersionsResponse>,
    std::pair<CreateTopicsRequest, CreateTopicsResponse>,
    std::pair<DeleteTopicsRequest, DeleteTopicsResponse>,
    std::pair<DeleteRecordsRequest, DeleteRecordsResponse>,
    std::pair<InitProducerIdRequest, InitProducerIdResponse>,
    std::pair<OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse>,
    std::pair<AddPartitionsToTxnRequest, AddPartitionsToTxnResponse>,
    std::pair<AddOffsetsToTxnRequest, AddOffsetsToTxnResponse>,
    std::pair<EndTxnRequest, EndTxnResponse>,
    std::pair<WriteTxnMarkersRequest, WriteTxnMarkersResponse>,
    std::pair<TxnOffsetCommitRequest, TxnOffsetCommitResponse>,
    std::pair<DescribeAclsRequest, DescribeAclsResponse>,
    std::pair<CreateAclsRequest, CreateAclsResponse>,
    std::pair<DeleteAclsRequest, DeleteAclsResponse>,
    std::pair<DescribeConfigsRequest, DescribeConfigsResponse>,
    std::pair<AlterConfigsRequest, AlterConfigsResponse>,
    std::pair<AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse>,
    std::pair<DescribeLogDirsRequest, DescribeLogDirsResponse>,
    std::pair<SaslAuthenticateRequest, SaslAuthenticateResponse>,
    std::pair<CreatePartitionsRequest, CreatePartitionsResponse>,
    std::pair<DeleteGroupsRequest, DeleteGroupsResponse>,
    std::pair<ElectLeadersRequest, ElectLeadersResponse>,
    std::pair<IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse>,
    std::pair<AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse>,
    std::pair<ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse>,
    std::pair<OffsetDeleteRequest, OffsetDeleteResponse>,
    std::pair<DescribeClientQuotasRequest, DescribeClientQuotasResponse>,
    std::pair<AlterClientQuotasRequest, AlterClientQuotasResponse>,
    std::pair<DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse>,
    std::pair<AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse>,
    std::pair<DescribeQuorumRequest, DescribeQuorumResponse>,
    std::pair<DescribeClusterRequest, DescribeClusterResponse>,
    std::pair<DescribeProducersRequest, DescribeProducersResponse>,
    std::pair<DescribeTransactionsRequest, DescribeTransactionsResponse>,
    std::pair<ListTransactionsRequest, ListTransactionsResponse>,
    std::pair<ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse>,
    std::pair<ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse>,
    std::pair<ListConfigResourcesRequest, ListConfigResourcesResponse>,
    std::pair<DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse>,
    std::pair<ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse>,
    std::pair<ShareGroupDescribeRequest, ShareGroupDescribeResponse>,
    std::pair<ShareFetchRequest, ShareFetchResponse>,
    std::pair<ShareAcknowledgeRequest, ShareAcknowledgeResponse>,
    std::pair<DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse>,
    std::pair<AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse>,
    std::pair<DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse>>;
// clang-format on

// Calls visit.template operator()<Request, Response>() with the types of `key`, one of ours.
template <std::size_t kFrom = 0>
decltype(auto) with_types(ApiKey key, auto&& visit) {
    using Request = typename std::tuple_element_t<kFrom, Exchanges>::first_type;
    using Response = typename std::tuple_element_t<kFrom, Exchanges>::second_type;
    static_assert(Request::kKey == kApis[kFrom].key && Response::kKey == Request::kKey);
    if constexpr (kFrom + 1 < kApis.size()) {
        if (key != Request::kKey) return with_types<kFrom + 1>(key, visit);
    }
    WALRUS_ASSERT(key == Request::kKey);
    return visit.template operator()<Request, Response>();
}

}  // namespace walrus::protocol::kafka
