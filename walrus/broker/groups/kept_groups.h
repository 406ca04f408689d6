// KeptGroups: persists the metadata of consumer groups in the metadata log, so that their members
// can continue with another coordinator.
//
// A group's metadata is a string of bytes that can be replaced or appended to.  From cluster
// version 3, a long string is stored in chunks.  The layout is in walrus/spec/consumer_groups.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// Fails with kTooLarge or kInvalidArgument if the group's metadata cannot be persisted.
Status check_image_size(std::string_view group, std::string_view image);

// Changes entries of the metadata for a group.  The command is never applied after another broker
// has begun to coordinate the group.  It then fails with kNotLeader, kStaleEpoch or kStaleVersion.
void propose_group_entries(MainCore& core, std::string_view group, std::vector<cluster::Note> notes,
                           member::ProposeCallback done);

// Used on the event loop.  `core` must outlive it.
//
// Each write is atomic, and is durable when its callback reports success.  The writes that arrive
// while one is in flight are merged into one.  kFenced: the coordinator has changed.  kTooLarge:
// the metadata exceeds its limit.  After an error, the caller must replace before it appends again.
class KeptGroups {
public:
    // The names of the groups' entries and of their chunks begin with these two constants.
    KeptGroups(MainCore& core, std::string_view entries, std::string_view chunks)
        : core_(core), entries_(entries), chunks_(chunks) {}

    // Replaces the group's metadata.  An empty `image` deletes it.
    void keep(std::string_view group, std::string image, StatusCallback done);
    // Appends to the metadata that this coordinator has stored with keep().  Needs cluster version
    // 3.  With empty `bytes`, it only waits for the earlier writes.
    void append(std::string_view group, std::string_view bytes, StatusCallback done);
    // Returns the group's metadata, or "" if there is none.
    std::string find(std::string_view group) const;
    // Returns the first group after `after` that has metadata.
    std::optional<std::string> group_after(std::string_view after) const;

    // Makes the unfinished writes for the groups of a coordinator log, or of kAllLogs, fail,
    // because another coordinator may have loaded those groups.
    void fence(std::uint32_t log);
    // Fails all unfinished writes immediately.
    void close();

private:
    // The chunks [first, end) of a group.
    struct ChunkRange {
        std::uint64_t first = 0;
        std::uint64_t end = 0;
    };
    struct Write {
        bool replaces = false;
        std::string bytes = {};
        std::vector<StatusCallback> done = {};
    };
    struct Writes {
        Write current = {};
        Write next = {};  // Without callbacks if no write waits.
        bool is_fenced = false;
        cluster::Index version = 0;  // What the group's entry must have for the next command.
        ChunkRange chunks = {};      // Those that `current` keeps or has sent.
        std::size_t sent_bytes = 0;  // Of `current`.
        bool is_inline = false;      // `current` goes into the group's entry.
    };

    static std::optional<ChunkRange> decode_range(std::string_view text);
    static std::string encode_range(ChunkRange range);

    std::string entry_name(std::string_view group) const;
    std::string chunk_prefix(std::string_view group) const;
    // Merges the write into those that wait, and starts it if none is in flight.
    void enqueue(std::string_view group, Write write);
    // Makes the waiting write the current one, and decides where its bytes go.
    void start(const std::string& group);
    // Proposes the next command of the current write.
    void send(const std::string& group);
    // Adds deletions of the chunks outside `kept`.  Returns false if they did not all fit.
    bool delete_other_chunks(const std::string& group, ChunkRange kept,
                             std::vector<cluster::Note>& notes) const;
    // Reports the result of the current write, and starts the next.
    void finish(const std::string& group, const Status& status);

    MainCore& core_;
    const std::string_view entries_;
    const std::string_view chunks_;
    std::map<std::string, Writes, std::less<>> writes_;
};

}  // namespace walrus::broker
