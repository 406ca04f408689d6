// Migration: copies a running Kafka cluster to Walrus, and keeps every offset.
//
// It only reads from the source.  The target's topics carry the mark of new_topics.h until the
// cut-over, so a migration that was killed recognizes them and touches no other topic.
#pragma once

#include <optional>

#include "walrus/client/backup/migration/acl_mirror.h"
#include "walrus/client/backup/migration/record_mirror.h"
#include "walrus/client/backup/new_topics.h"

namespace walrus::client::backup {

struct MigrationStatus {
    std::size_t topics = 0;
    std::size_t partitions = 0;
    std::size_t groups = 0;
    std::size_t acls = 0;
    std::int64_t lag = 0;            // Offsets that the target lacks, as of the last measure_lag().
    std::uint64_t copied_bytes = 0;  // By this process.
};

// Used by one thread at a time.  `source`, `target` and `observer` must outlive it.  After an
// error, the caller can continue with synchronize().
class Migration {
public:
    // An empty list of `topics` selects all topics, and the ACLs too.
    Migration(KafkaNodes& source, KafkaNodes& target, std::vector<std::string> topics,
              const Observer& observer);

    // Copies new topics and partitions, start offsets, committed offsets and ACLs.  Returns true if
    // the source's topics, end offsets or committed offsets differ from those at the previous call.
    // With `is_cut_over`, it accepts the topics that an interrupted finish() has completed.
    Result<bool> synchronize(bool is_cut_over);
    // Copies further records.  Returns true if there were any.
    Result<bool> copy_some() { return records_.copy_some(); }
    Status measure_lag();
    MigrationStatus status() const;

    // Compares the last `offsets` copied offsets of each partition, as compare_records() does.
    Result<std::uint64_t> verify_records(std::int64_t offsets,
                                         const std::function<Status(std::uint64_t)>& on_progress);
    // Checks that the target has the end offsets and committed offsets of the last synchronize().
    Status verify_offsets();
    // Gives the topics their real configs, which ends the migration.
    Status finish();

private:
    // Reads the selected topics with their offsets, and their groups.
    Result<Survey> survey_source();
    Status follow_start_offsets();
    // Commits the offsets that have changed.  A group with members in the target gets a warning.
    Status copy_group_offsets();
    // Warns about the topics of the target that have been deleted in the source.
    Status report_deleted_topics();

    KafkaNodes& source_;
    KafkaNodes& target_;
    const std::vector<std::string> selected_;
    const Observer& observer_;
    NewTopics topics_;
    RecordMirror records_;
    AclMirror acls_;
    Survey survey_;
    std::vector<Place> places_;
    std::map<std::string, Group> committed_;  // What this process has committed in the target.
    std::size_t acl_count_ = 0;
    std::int64_t lag_ = 0;
};

}  // namespace walrus::client::backup
