// The settings and counters of repair, which copies sealed segments to brokers that lack them.
#pragma once

#include <cstddef>
#include <cstdint>

namespace walrus::cluster {

struct RepairOptions {
    // Limits what a broker sends, and separately what it receives.  0 means no limit.  Kafka's
    // throttle configs replace this rate for the replicas that they name.
    std::uint64_t rate_bytes_per_second = std::uint64_t{64} << 20;
    // The number of pieces that a broker requests at a time.  Segments that are smaller than a
    // piece share one piece's allowance, up to `max_small_segments` segments in total.
    std::uint32_t concurrency = 4;
    std::uint32_t max_small_segments = 128;
    // Small enough that handling one piece does not noticeably delay a produce request.
    std::uint64_t piece_bytes = std::uint64_t{256} << 10;
    // A piece is requested again after this time, which doubles with each timeout.
    std::uint32_t timeout_ticks = 40;
    // Work that does not fit into a queue is found again by a later scan or request.
    std::size_t max_queued_segments = 32'768;
    bool balances_replicas = true;  // The controller moves replicas to even out racks and brokers.
    std::uint64_t tick_ms = 50;
};

// One direction of one broker's repair traffic.
struct RepairTraffic {
    std::uint64_t bytes = 0;    // Since the broker started.
    std::uint64_t running = 0;  // Segments being received, or pieces being read.
    std::uint64_t queued = 0;
};

struct RepairStats {
    RepairTraffic received = {};
    RepairTraffic sent = {};
    std::uint64_t timeouts = 0;  // Pieces that this broker had to request again.
};

// The numbers of a broker's shards that share each of its two rate limits at the moment.
struct RepairShares {
    std::uint32_t receiving = 1;
    std::uint32_t sending = 1;
};

// How fast the cluster completes copies.
struct RepairRate {
    double bytes_per_second = 0;
    double replicas_per_second = 0;
};

}  // namespace walrus::cluster
