// TopicMirror: decides for each topic of a migration whether its copy can be continued.
//
// A topic of the target is unfinished while it has the migration's mark (new_topics.h).  A topic
// without the mark counts as completed only if its records match the source's.  The mirror replaces
// an outdated copy only if that copy was never completed.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "walrus/client/backup/migration/options.h"
#include "walrus/client/backup/migration/record_comparison.h"
#include "walrus/client/backup/new_topics.h"

namespace walrus::client::backup {

struct MirroredTopic {
    Topic source = {};
    Topic target = {};  // It has no partitions if the topic does not exist in the target.
    std::optional<TopicMark> mark = {};

    bool was_never_completed() const { return mark && !mark->is_reopened; }
    bool is_reopened() const { return mark && mark->is_reopened; }
    // Returns true if the target lacks partitions or offsets of the source.
    bool is_behind() const;
    // Returns true if the target has offsets that the source lacks.
    bool is_ahead() const;
    // Returns true if the target has deleted offsets that the source still serves.
    bool lacks_oldest_records() const;
};
using MirroredTopics = std::map<std::string, MirroredTopic>;

// Used by one thread at a time.  The arguments of the constructor must outlive it.
class TopicMirror {
public:
    // The number of final offsets of a partition that a quick comparison covers.
    static constexpr std::int64_t kTailOffsets = 100;

    TopicMirror(BatchFetcher& source, KafkaNodes& target, std::uint32_t owner,
                const MigrationOptions& options, const Observer& observer,
                ComparisonProgress on_progress);

    // Checks the existing copies, and then creates, replaces, widens or reopens topics.  Both lists
    // have offsets.  `positions` is where this process has left the copies.  Returns true if it has
    // changed the target, in which case the caller must survey the target and call it again.
    Result<bool> synchronize(const std::vector<Topic>& source, const std::vector<Topic>& target,
                             const Offsets& positions);
    const MirroredTopics& topics() const { return topics_; }

    // Records in the mark that the copy is about to skip compacted offsets.
    Status note_compaction(const std::string& name);
    // Compares the last `offsets` offsets that both clusters had at the last synchronize(), and all
    // offsets of each topic whose mark leaves doubt.  kNotFound: an outdated copy was removed.
    Result<TopicComparisons> verify(std::int64_t offsets);
    // Applies the limits in `raised` to the reopened topics.  A limit stays as it is if it is
    // higher already, or if the topic's users have set it below the source's.
    Status extend_retention(const ConfigsByTopic& raised);
    // Gives the unfinished topics their real configs.
    Status finish(const ConfigsByTopic& overrides);
    // Warns about the unfinished topics that no longer exist in the source.
    Status report_deleted_topics();

private:
    using Ranges = std::map<Place, ComparedRange>;

    // Removes the copies that the user has named, and those of recreated topics.  Returns true if
    // there were any.
    Result<bool> remove_outdated_copies();
    // Compares the partitions that may have changed without this process noticing.
    Status check_copies(const Offsets& positions);
    // Fails with kNotFound, which repeats the survey, if another run has cut over one of these
    // marked topics.  This run would otherwise mark the topic again, replace it, or rewind its
    // groups.
    Status check_still_marked(const std::vector<std::string>& names);
    // Fails if a completed topic has copied records beyond the end of the source's topic.
    Status check_source_is_no_shorter(const MirroredTopic& topic);
    // Compares `ranges`, and acts on each difference.  The topics in `whole` are covered
    // completely.
    Result<TopicComparisons> compare(const Ranges& ranges, const std::set<std::string>& whole);
    // Returns the error for a difference, after removing the copy if that is the remedy.
    Error handle_difference(const MirroredTopic& topic, const RecordDifference& difference);
    // Removes an unfinished copy, unless a client has written to it or the user only verifies.
    Status replace(const MirroredTopic& topic, const std::string& reason);
    // Returns true if a partition of the copy ends with a batch that a client may have written.
    Result<bool> has_client_records(const MirroredTopic& topic);
    // Reopens a completed topic that is behind, if this is a cut-over.  Returns true if it did.
    Result<bool> reopen(const MirroredTopic& topic);
    // Creates the missing topics and partitions.  Returns true if there were any.
    Result<bool> create_missing();

    BatchFetcher& source_;
    BatchFetcher target_;
    const MigrationOptions& options_;
    const Observer& observer_;
    const ComparisonProgress on_progress_;
    NewTopics creator_;
    MirroredTopics topics_;
    std::set<std::string> to_recopy_;
    // The source's leader epoch at each partition's last comparison.  A new leader may have
    // truncated the partition.
    std::map<Place, std::int32_t> checked_epochs_;
    // For a topic that needs a full comparison, the end offsets that its copy should reach first.
    std::map<std::string, std::vector<Partition>> catch_up_goals_;
};

}  // namespace walrus::client::backup
