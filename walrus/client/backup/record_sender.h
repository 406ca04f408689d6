// Appends record batches to partitions at the offsets that they have.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "walrus/base/result.h"
#include "walrus/client/backup/partitions.h"
#include "walrus/client/kafka_link.h"
#include "walrus/client/kafka_nodes.h"
#include "walrus/protocol/kafka/produce_messages.h"

namespace walrus::client::backup {

// Many batches are under way at once.  Each is numbered by its offset, so a partition takes the
// next one only, and that one once, however often it is sent.  One thread at a time.
class RecordSender {
public:
    // `producer_id`: nobody else's.
    RecordSender(KafkaNodes& nodes, std::int64_t producer_id)
        : nodes_(nodes), producer_id_(producer_id) {}

    // Sends a batch whose place is `offset`; may wait for answers to earlier ones.  False: the
    // partition has failed, and nothing more is sent to it.
    bool send(const Place& place, std::int64_t offset, std::string batch);
    // Waits for all answers.  Afterwards nothing is under way.
    void finish();

    // Why not everything arrived, for each partition that this is true of; they are forgotten.
    // kNotLeader, kTimeout, kClosed: look where it ends and go on there.
    std::map<Place, Error> take_failed();
    // Grows whenever something arrived.
    const std::uint64_t& acknowledged_bytes() const { return bytes_; }

private:
    struct Sent {
        Place place;
        std::int64_t offset = 0;
        std::size_t bytes = 0;
    };
    struct Lane {  // To a node.
        KafkaLink link;
        std::deque<Sent> sent;
        std::size_t bytes = 0;  // Of what was sent.
    };

    Result<Lane*> lane_to(const Place& place);
    void receive(Lane& lane);
    void lose(Lane& lane, const Error& error);
    void fail(const Place& place, Error error) { failed_.emplace(place, std::move(error)); }

    KafkaNodes& nodes_;
    const std::int64_t producer_id_;
    std::map<std::int32_t, std::unique_ptr<Lane>> lanes_;
    std::map<Place, Error> failed_;
    std::uint64_t bytes_ = 0;
};

}  // namespace walrus::client::backup
