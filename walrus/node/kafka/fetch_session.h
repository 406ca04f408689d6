// FetchSession: the partitions that a connection reads, so that its requests name only those that
// have moved, and answers only those that have news.
//
// It ends with its connection, as it does for clients; so nobody has to be thrown out to make room.
// Without memory for a session, the client is told to send full requests, as with Kafka.
#pragma once

#include <map>
#include <tuple>

#include "walrus/node/kafka/fetch_reply.h"
#include "walrus/node/kafka/memory/fetch_memory.h"

namespace walrus::node::kafka {

class FetchSession {
public:
    explicit FetchSession(const std::shared_ptr<net::MemoryBudget>& budget)
        : budget_(*budget), memory_(budget, net::MemoryKind::kFetchSessions) {}

    // Makes `request` name all partitions of the session, those that were served longest ago first;
    // with an error none.  Before topics get their names by their ids.
    protocol::kafka::ErrorCode complete(protocol::kafka::FetchRequest& request,
                                        std::size_t most_partitions);
    // Has the client to be told this?  It knows afterwards.
    bool is_news(const protocol::kafka::FetchTopic& topic, const FetchPart& part);

    std::int32_t id() const { return next_epoch_ == 0 ? 0 : last_id_; }  // 0: there is none.
    // The history belongs to the connection, with or without a session.
    FetchHistory& history() { return history_; }

private:
    using Key = std::tuple<protocol::kafka::Uuid, std::string, std::int32_t>;
    struct Known {
        protocol::kafka::FetchPartition asked;
        std::uint64_t turn = 0;
        std::array<std::int64_t, 3> told = {-1, -1, -1};  // Start, last stable offset, end.
    };

    static Key key_of(const auto& topic, std::int32_t index) {
        return {topic.id, topic.id == protocol::kafka::Uuid{} ? topic.name : "", index};
    }
    bool update(const protocol::kafka::FetchRequest& request, std::size_t most_partitions);
    void close();

    const net::MemoryBudget& budget_;  // `memory_` keeps it alive.
    net::MemoryLease memory_;
    FetchHistory history_;
    std::map<Key, Known> known_;
    std::int32_t last_id_ = 0;
    std::int32_t next_epoch_ = 0;
    std::uint64_t turns_ = 0;
};

}  // namespace walrus::node::kafka
