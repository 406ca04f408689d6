// QueueWorkload: the members of a share group accept, release, reject and abandon records.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <tuple>

#include "walrus/simulator/broker/checked_partition.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

class QueueWorkload final : public Workload {
public:
    // Shortens the locks and the sessions, and narrows the window of each partition.
    static void configure(BrokerSettings& settings);
    explicit QueueWorkload(BrokerCluster& cluster);

    std::string finish() override;

private:
    using AcknowledgeType = protocol::kafka::AcknowledgeType;
    // A broker, its incarnation, and the partition's leader epoch.
    using Leadership = std::tuple<NodeId, std::uint64_t, std::int32_t>;

    // A member has one share session, with the leader of its one partition.
    struct Member {
        std::string id;
        std::size_t partition;
        ClientConnection coordinator;
        ClientConnection leader;
        std::int32_t member_epoch = 0;
        std::int32_t session_epoch = 0;
        std::uint64_t connection = 0;  // It changes after each failed request.
        std::map<std::uint64_t, AcknowledgeType> pending = {};  // By offset.
    };
    struct RecordHistory {
        std::uint64_t id = 0;
        bool is_accept_sent = false;
        std::optional<std::uint64_t> confirmed_ms = {};  // An accept or a reject was confirmed.
        // The latest delivery.  The holder is null once it has released or abandoned the record.
        const Member* holder = nullptr;
        std::uint64_t holder_connection = 0;
        std::uint64_t fetch_sent_ms = 0;
        Leadership leadership = {};
    };

    // Returns the leadership of the member's partition, as the member's broker sees it.
    Leadership leadership_at(const Member& member);
    void send_heartbeat(Member& member);
    // Sends the member's pending acknowledgements, usually within a fetch.
    void send_request(Member& member);
    // `has_session` is false if the whole request has failed.
    void on_response(Member& member, bool has_session, const wire::ShareFetchPartition& result,
                     const Leadership& leadership, std::uint64_t sent_ms);
    void check_contents(const Member& member, const wire::ShareFetchPartition& result);
    void on_delivery(Member& member, std::uint64_t offset, const Leadership& leadership,
                     std::uint64_t sent_ms);
    // Returns true once the controller reports no lag.
    bool has_no_lag();

    BrokerCluster& cluster_;
    SimContext& context_;
    ClientConnection coordinator_{cluster_};
    std::deque<CheckedPartition> partitions_;
    std::deque<PartitionReader> readers_;  // They read the queue and its dead letters.
    std::deque<Member> members_;
    std::vector<std::map<std::uint64_t, RecordHistory>> histories_;  // By partition and offset.
    std::set<std::pair<std::string, std::uint64_t>> dead_letters_;   // Their keys and ids.
    broker::TopicUuid topic_id_ = {};
    std::uint64_t last_connection_ = 0;
    bool is_finishing_ = false;
    bool is_asking_for_lag_ = false;
    bool has_no_lag_ = false;
};

}  // namespace walrus::broker_sim
