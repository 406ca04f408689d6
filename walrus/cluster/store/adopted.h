// AdoptedLogs: logs that a server wrote before it was part of a cluster.  What they hold is not
// copied: each stretch of one of their topics is a copy of a sealed segment (AdoptedStretch).
//
// Their topics have a record for each batch, with the batch alone, as clients sent it; positions
// are the offsets that it takes.  Nothing is appended to them any more.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/metadata/types.h"
#include "walrus/cluster/store/found.h"
#include "walrus/cluster/store/record.h"
#include "walrus/records/batch.h"
#include "walrus/wal/wal.h"

namespace walrus::replica_store {

class CopyLog;

// Who made a batch, from its bytes.
using StampOf = cluster::ProducerStamp (*)(std::string_view data);

// A topic of one of the logs.
struct AdoptedTopic {
    std::string log;
    std::string topic;

    auto operator<=>(const AdoptedTopic&) const = default;
};
// From where on each is needed; the others are not.
using NeededTopics = std::map<AdoptedTopic, Offset>;

// What is not needed any more.
struct GarbageTopic {
    cluster::SegmentKey key = {};
    CopyLog* log = nullptr;
    std::string name = {};
};
struct Garbage {
    std::vector<GarbageTopic> topics = {};
    std::optional<NeededTopics> needed = {};  // Of adopted logs, when that is less than before.

    bool empty() const { return topics.empty() && !needed; }
};
// What drop() has left, for want of space to write it down.
struct Dropped {
    Status status = {};
    std::vector<GarbageTopic> left = {};
    bool needs_release = false;
};

// Logs that are older than the cluster, as copies of its segments.
struct Adoption {
    std::vector<std::string> directories = {};  // That belong to the store from then on.
    std::vector<std::pair<cluster::SegmentKey, AdoptedStretch>> copies = {};
};

// One thread, but for read() and release().
class AdoptedLogs {
public:
    // `common`: what every log here is opened with.  The logs are in directories of `directory`.
    AdoptedLogs(wal::Options common, std::string directory, StampOf stamp_of)
        : common_(std::move(common)), directory_(std::move(directory)), stamp_of_(stamp_of) {}

    // Opens its log, unless that is open.  kCorruption: the log has less.
    Status open(const AdoptedStretch& stretch);
    // As ReplicaStore::read() and read_recent().
    Result<Found> read(const ReadPlan& plan, bool recent) const;
    wal::Wal& log_of(const AdoptedStretch& stretch) const { return *logs_.at(stretch.log); }
    // Gives up what is not needed.  kNoSpace: not all of it, for now.
    Status release(const NeededTopics& needed) const;
    Status close();

    // The directories that belong to the store, as written down by claim().  One in which it needs
    // nothing any more is emptied.
    Status claim(const std::string& store, const std::vector<std::string>& directories) const;
    Status remove_unneeded(const std::string& store) const;

private:
    wal::Options common_;
    std::string directory_;
    StampOf stamp_of_;
    std::map<std::string, std::unique_ptr<wal::Wal>> logs_;
};

}  // namespace walrus::replica_store
