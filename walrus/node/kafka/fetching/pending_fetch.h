// The state of one Fetch request, from its arrival until its response.
#pragma once

#include <algorithm>
#include <optional>

#include "walrus/node/kafka/fetching/fetch.h"
#include "walrus/node/kafka/fetching/fetch_reply.h"

namespace walrus::node::kafka {

inline std::uint64_t not_negative(std::int64_t value) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(value, 0));
}

struct Fetches::Part {
    std::uint32_t topic = 0;
    std::uint32_t partition = 0;
    broker::Partition* source = nullptr;  // As long as this turn, or its watch, lasts.
    broker::WatchId watch = 0;
    Offset next = {};              // Where to read on.
    Offset seen = {};              // The high watermark has to pass that for more.
    bool is_full = false;          // More lies ready, but goes into no answer to this.
    std::uint64_t gap_bytes = 0;   // The cost of the reads that found no record.
    broker::BrokerId leader = -1;  // Where a follower sends the consumer if it cannot serve it.
    FetchPart found = {};
};

// Reads in other shards that were started together, for consecutive parts of a round.
struct ParallelReads {
    struct Read {
        std::uint64_t max_bytes = 0;  // It is 0 if the part has no such read, or has used it.
        std::optional<broker::FetchedBatches> result = {};
    };
    std::size_t first = 0;  // The position of the first read in the round.
    std::vector<Read> reads = {};
    std::size_t running = 0;

    Read* at(std::size_t position) {
        return position - first < reads.size() ? &reads[position - first] : nullptr;
    }
};

struct Fetches::Pending {
    enum class Stage : std::uint8_t {
        kFree,
        kReading,    // The parts of this round,
        kWatching,   // and the same once more.
        kWaiting,    // For one that is watched, or the time.
        kAnswering,  // Part by part.
        kReady,
    };
    explicit Pending(Fetches& owner)
        : fetches(owner),
          memory(
              owner.memory_,
              [this, &owner] {
                  owner.turns_.add([this, &owner, used = std::weak_ptr<int>(alive)] {
                      if (!used.expired()) owner.resume_reading(*this);
                  });
              },
              owner.read_cache_) {}

    Fetches& fetches;
    FetchMemory memory;
    Stage stage = Stage::kFree;
    Call call;
    Source source = nullptr;
    std::uint64_t request_number = 0;  // On its connection.
    bool has_idle_partitions = false;  // Its session has partitions that are not among `parts`.
    protocol::kafka::FetchRequest request;
    std::int16_t request_version = 0;
    ErrorCode session_error = ErrorCode::kNone;
    std::vector<Part> parts;
    std::vector<std::uint32_t> round;  // Parts to be read.
    std::vector<std::uint32_t> woken;  // Parts that have more since they were read.
    std::size_t next = 0;              // Of the round; when answering, of the parts.
    std::size_t topics = 0;            // That are in the reply.
    ParallelReads parallel;
    FetchReply reply;
    std::uint64_t bytes_left = 0;  // Of what the client wants at most.
    std::uint64_t bytes_found = 0;
    // Ready for this client; more than was found where a partition's part is full.
    std::uint64_t bytes_ready = 0;
    std::uint64_t bytes_wanted = 0;  // That many are worth an answer.
    bool has_error = false;
    bool is_over_quota = false;  // The response has no records.
    bool waits_for_memory = false;
    bool is_out_of_memory = false;  // The response gets no further records.
    bool has_gaps = false;          // Some partition's gap_bytes is not 0.
    bool is_gap_limit_reached = false;
    bool was_underestimated = false;  // A parallel read of the current part was probably too small.
    bool is_working = false;          // go_on() runs further up; it goes on by itself.
    bool read_ended = false;          // The read of `next` was answered.
    bool stays = false;               // The same part is read once more.
    bool hurry = false;               // Nobody waits any longer.
    std::uint64_t deadline_ms = 0;
    net::TimerId timer = 0;
    net::TimerId memory_timer = 0;
    std::shared_ptr<int> alive = {};  // Replaced with each use: callbacks of earlier ones end.

    // Only the newest fetch of a connection deals with the idle partitions of the session.
    bool is_newest() const { return request_number == source->request_count(); }
    bool may_read_from(const broker::Partition& partition) const {
        return !request.rack_id.empty() || partition.is_led_here();
    }
    const protocol::kafka::FetchPartition& asked(const Part& part) const {
        return request.topics[part.topic].partitions[part.partition];
    }
};

}  // namespace walrus::node::kafka
