// Migration: copies a running Kafka cluster to Walrus, and keeps every offset.
//
// It only reads from the source.  All its state is in the target, so it can be killed at any time.
#pragma once

#include <optional>

#include "walrus/client/backup/migration/acl_mirror.h"
#include "walrus/client/backup/migration/group_mirror.h"
#include "walrus/client/backup/migration/record_mirror.h"
#include "walrus/client/backup/migration/topic_mirror.h"

namespace walrus::client::backup {

struct MigrationStatus {
    std::size_t topics = 0;
    std::size_t partitions = 0;
    std::size_t groups = 0;  // Of both types.
    std::size_t share_groups = 0;
    std::size_t acls = 0;
    std::int64_t lag = 0;            // Offsets that the target lacks, as of the last measure_lag().
    std::uint64_t copied_bytes = 0;  // By this process.
};

// Used by one thread at a time.  The arguments of the constructor must outlive it.  After an error,
// the caller can continue with synchronize().
class Migration {
public:
    Migration(KafkaNodes& source, KafkaNodes& target, const MigrationOptions& options,
              const Observer& observer, ComparisonProgress on_progress);

    // Checks permissions and configs, and copies new topics and partitions, start offsets,
    // the offsets and configs of groups, and ACLs.  Returns true if it had to change the topics or
    // groups of the target, or if the source's topics, end offsets or committed offsets differ from
    // those at the previous call.
    Result<bool> synchronize();
    // Copies further records.  Returns false if the source has none.
    Result<bool> copy_some();
    Status measure_lag();
    MigrationStatus status() const;

    // Describes what prevented a cut-over at the last synchronize(), or returns "".
    Result<std::string> cut_over_obstacle();
    // Compares the last `offsets` offsets of each partition, as of the last synchronize().
    Result<TopicComparisons> verify_records(std::int64_t offsets) {
        return topics_.verify(offsets);
    }
    // Gives the topics their real configs.  Returns false if the source has changed meanwhile.
    Result<bool> finish();
    // Reports an omission if the target has deleted records that the source still serves.  Those
    // records could not be compared.  A run with new topics skips the topics of earlier stages.
    Status check_nothing_was_removed() const;

private:
    // Reads the selected topics with their offsets and groups, and checks that none is hidden.
    Result<Survey> survey_source();
    // Fails if the source has an authorizer, and a broker of the target has authorization off.
    Status check_authorization();
    // Reports what would otherwise surprise the user at the cut-over.
    Status check_retention();
    // Returns the retention limits that the topics `names` need in order to keep the source's
    // records.  `copy` is the target if it has all those records, and otherwise null.
    Result<ConfigsByTopic> raised_retention(const std::set<std::string>& names, KafkaNodes* copy);
    // Extends the retention of reopened topics, which stays active while their records are copied.
    Status protect_reopened_topics();
    // Commits the offsets of the new topics again, because Walrus expires them by commit time.
    Status refresh_offsets();
    // Trims the copies as the source has been trimmed, and continues at their ends.
    Status resume_records();
    // Copies the configs of all groups, or of the groups that read the selected topics.
    Status copy_configs_of_groups();
    Status copy_acls();

    KafkaNodes& source_;
    KafkaNodes& target_;
    const MigrationOptions& options_;
    const Observer& observer_;
    BatchFetcher fetcher_;
    TopicMirror topics_;
    RecordMirror records_;
    AclMirror acls_;
    Survey survey_;
    std::set<std::string> blocked_groups_;
    std::set<std::string> protected_topics_;
    bool is_retention_checked_ = false;
    bool has_new_topics_ = false;  // Some topic had never been cut over when this run saw it.
    std::size_t acl_count_ = 0;
    std::int64_t lag_ = 0;
};

}  // namespace walrus::client::backup
