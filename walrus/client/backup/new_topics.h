// The topics that a restore makes.
//
// While records come, a topic keeps everything and the records' own times, and one setting without
// effect says which backup it is filled from: so a restore that was interrupted knows its topics
// again, and nobody else's are touched.  At the end it gets what the backup says, and the mark
// goes.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/client/backup/observer.h"
#include "walrus/client/backup/survey.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

struct NewTopic {
    std::string name;
    std::int32_t partitions = 0;
    std::int32_t replication_factor = -1;  // -1: as the cluster has it for new topics.
    Configs configs = {};
    bool is_begun = false;  // By an earlier restore of the same backup.
};

// One thread at a time.
class NewTopics {
public:
    // `mark`: a number for this backup that others hardly have.
    NewTopics(KafkaNodes& nodes, std::uint32_t mark, const Observer& observer);

    // Finds out whether all of them can be made, and changes nothing.  What the cluster cannot do
    // (more copies than it has nodes, a setting that it does not know) is left out, with a note.
    // kAlreadyExists names those that exist.
    Status plan(const std::vector<Topic>& topics);
    // Those that an interrupted restore of this backup has finished: nothing more is done to them.
    const std::set<std::string>& finished() const { return finished_; }
    // Makes those that are not begun, and waits until all have leaders.
    Status make();
    // Gives them what the backup says.
    Status finish();
    // Makes plan() fail for every existing topic without the mark, even if it looks finished.
    void reject_finished_topics() { accepts_finished_ = false; }
    bool has_mark(const Configs& configs) const;

private:
    bool is_known(const std::string& name) const;
    Status find_existing(const std::vector<Topic>& topics);
    Status find_finished(const std::vector<Topic>& topics, std::vector<std::string>& foreign);
    Status check(NewTopic& topic);
    Status create(const NewTopic& topic, const Configs& configs, bool only_check);
    Status make_or_adopt(const NewTopic& topic);
    Status alter(std::span<const NewTopic> topics);

    KafkaNodes& nodes_;
    const Observer& observer_;
    const Configs while_filled_;  // Win over the topic's own.
    std::vector<NewTopic> topics_;
    std::set<std::string> finished_;
    bool accepts_finished_ = true;
};

}  // namespace walrus::client::backup
