// What a backup says about itself.  The format: walrus/spec/backup.md.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::client::backup {

// Record batches of one partition, in a row, in a file of records.
struct Piece {
    std::string file;  // Its name in the backup's directory.
    std::uint64_t position = 0;
    std::uint64_t size_bytes = 0;
    std::int64_t base_offset = 0;  // Of the first batch.
    std::int64_t end_offset = 0;   // One past the last record.
    std::uint32_t crc = 0;         // CRC-32C of its bytes.
    std::int64_t records = -1;     // -1 in a backup of an earlier release.

    bool operator==(const Piece&) const = default;
};

struct Partition {
    std::int64_t start_offset = 0;  // First that could be read.
    std::int64_t end_offset = 0;    // One past the last.
    // Of the last stable batch, by which the next backup knows the partition again: its own CRC.
    std::int64_t last_base_offset = -1;  // -1: there was no record.
    std::uint32_t last_crc = 0;
    std::vector<Piece> pieces = {};  // In order, without a gap; the first may begin earlier.
    // The last so many, from an open transaction on, have pieces of their own: the next backup
    // reads them again.
    std::int64_t open_offsets = 0;
    std::int64_t records = -1;  // From start_offset on.  -1 in a backup of an earlier release.

    std::int64_t stable_offset() const { return end_offset - open_offsets; }
    bool operator==(const Partition&) const = default;
};

using Configs = std::vector<std::pair<std::string, std::string>>;

struct Topic {
    std::string name;
    std::int32_t replication_factor = 1;
    Configs configs = {};  // What was set, by name.
    std::vector<Partition> partitions = {};
    // The brokers' defaults that decide which records the topic accepts and keeps.
    Configs inherited_configs = {};
    std::string id = {};  // The topic id in base64, or "" if the source has no topic ids.

    bool operator==(const Topic&) const = default;
};

struct GroupOffset {
    std::string topic;
    std::int32_t partition = 0;
    std::int64_t offset = 0;  // Below 0: as the group's client committed it.
    std::int32_t leader_epoch = -1;
    std::string metadata = {};

    bool operator==(const GroupOffset&) const = default;
};

// A consumer group with its committed offsets, or a share group with its start offsets.
struct Group {
    std::string name;
    std::vector<GroupOffset> offsets = {};

    bool operator==(const Group&) const = default;
};

// The configs that were set on a group id.  The group can be of any type, and need not exist.
struct GroupConfigs {
    std::string name;
    Configs configs = {};

    bool operator==(const GroupConfigs&) const = default;
};

// Where the text protocol's GET goes on in a topic.
struct SharedCursor {
    std::string topic;
    std::int64_t offset = 0;

    bool operator==(const SharedCursor&) const = default;
};

struct Manifest {
    std::uint32_t number = 0;        // Of the backup in its directory, from 1.
    std::uint64_t taken_ms = 0;      // When the ends of the partitions were looked up.
    std::string cluster_id = {};     // "": the server named none.
    std::vector<Topic> topics = {};  // By name.
    std::vector<Group> groups = {};
    std::vector<SharedCursor> cursors = {};
    bool has_cursors = false;  // False: the admin port did not tell them.
    std::string access = {};   // Users, rules and limits as the server encodes them; "": none.
    std::int64_t offsets_retention_minutes = 0;  // 0 if it is unknown.
    std::vector<Group> share_groups = {};
    std::vector<GroupConfigs> group_configs = {};
    std::vector<std::string> omissions = {};  // Describes what the user allowed it to lack.
    bool had_authorization = false;  // The source had an authorizer.  False if that is unknown.

    bool operator==(const Manifest&) const = default;
};

// Null: there is none of that name.  `topics` are sorted by it, as a manifest has them.
const Topic* find_topic(const std::vector<Topic>& topics, std::string_view name);

// Removes the offsets of the topics that `is_kept` rejects, and the groups that have no others.
void keep_offsets(std::vector<Group>& groups, const auto& is_kept) {
    for (Group& group : groups)
        std::erase_if(group.offsets, [&](const GroupOffset& at) { return !is_kept(at.topic); });
    std::erase_if(groups, [](const Group& group) { return group.offsets.empty(); });
}

std::vector<std::string> names_of(const std::vector<Topic>& topics);

// Returns the value of a config, or null.
const std::string* find_config(const Configs& configs, std::string_view name);
// Returns the topic's own value of a config, or else its inherited value, or null.
const std::string* effective_config(const Topic& topic, std::string_view name);
bool is_compacted(const Topic& topic);
// Returns true if the configs of `topic` show that its cluster is Walrus.
bool is_walrus_topic(const Topic& topic);

// Returns true if `manifest.access` contains ACLs, or if its encoding is unknown and it may.
bool has_acls(const Manifest& manifest);

// Returns `manifest.omissions`, or what a backup of an earlier release is known to lack.
std::vector<std::string> omissions_of(const Manifest& manifest);

std::string encode(const Manifest& manifest);
// kCorruption: it is damaged or cut short.  kUnsupported: a newer version wrote it.
Result<Manifest> decode(std::string_view text);

// "manifest-000012", and back; 0: it is no name of a manifest.
std::string manifest_name(std::uint32_t number);
std::uint32_t manifest_number(std::string_view name);
// "records-000012-0001": of the backup that wrote it, and which of its files.
std::string records_name(std::uint32_t number, std::uint32_t file);
// The backup that wrote it; 0: it is no name of a file of records.
std::uint32_t records_number(std::string_view name);

}  // namespace walrus::client::backup
