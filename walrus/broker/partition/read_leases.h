// ReadLeases: tells a follower whether it is current enough to serve a partition to consumers.
//
// A follower cannot see by itself that it is behind, because an idle partition looks the same as a
// cut link or stale metadata.  It therefore asks the leader for the high watermark.  Once the
// follower can read up to that offset, it has a lease.  The lease counts from the time of the
// request, so a delayed response or a paused process cannot extend it.
//
// Leases are renewed in batches, and only for partitions that consumers have read recently.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "walrus/broker/core.h"

namespace walrus::broker {

// One per shard, used on its event loop.  `core` owns it.
class ReadLeases : public std::enable_shared_from_this<ReadLeases> {
public:
    static constexpr std::uint64_t kLeaseMs = 1'000;

    enum class State : std::uint8_t {
        kValid,
        kPending,  // The leader has been asked.  The caller should check again shortly.
        kExpired,  // The leader must serve the consumer.
    };

    explicit ReadLeases(Core& core) : core_(core) {}

    // Returns kValid if this broker knows of every record that the leader could serve at
    // `since_ms`, and kLeaseMs ago.  It starts to renew the partition's lease.
    State check(cluster::TopicId partition, std::uint64_t since_ms);
    // Returns the high watermark that the leader reported last, or 0.
    Offset leader_high_watermark(cluster::TopicId partition) const;

private:
    struct Lease {
        std::uint64_t created_ms = 0;
        std::uint64_t used_ms = 0;
        std::uint64_t asked_ms = 0;
        // The leader's last response, and the time of the request for it.
        Offset reported = {};
        std::optional<std::uint64_t> reported_ms = {};
        // The time of the last request whose response this broker has caught up with.
        std::optional<std::uint64_t> current_ms = {};
    };
    using ByLeader = std::map<cluster::NodeId, std::vector<cluster::TopicId>>;

    // Extends the lease if this broker has caught up with the leader's last response.
    void extend(cluster::TopicId partition, Lease& lease) const;
    // Requests leases for the partition and those with nearby ids, which are usually read next.
    void request_around(cluster::TopicId partition);
    // Renews one slice of the leases from `first` on, drops unused ones, and schedules the rest.
    void renew_from(cluster::TopicId first);
    void send(const ByLeader& requests);
    void on_response(std::uint64_t asked_ms, std::string_view response);

    Core& core_;
    std::map<cluster::TopicId, Lease> leases_;  // A renewal is scheduled unless this is empty.
    // After a wait in vain, fetches do not wait for a while, because their waits would add up.
    std::uint64_t no_wait_until_ms_ = 0;
};

}  // namespace walrus::broker
