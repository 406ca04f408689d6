// RunTopics: the topics and consumer groups that one job creates, and their deletion.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "compare/kafka/kafka_admin.h"
#include "compare/kafka/kafka_options.h"

namespace walrus::compare {

// Every name contains the name of the job's directory, and so the run's random id.  A name is
// recorded in that directory before it is used (harness/driver/external_cluster.h).
class RunTopics {
public:
    // `admin` and `options` must outlive the object.
    RunTopics(KafkaAdmin& admin, const KafkaOptions& options, std::string directory);

    std::string name(std::uint32_t topic) const;
    // Returns the names of the topics that create() has made.
    std::vector<std::string> names() const;

    // Creates those of the topics [0, count) that this object has not created yet, and waits until
    // they are ready.  Fails with kAlreadyExists if one exists, and does not record that topic.
    Status create(std::uint32_t count, const TopicShape& shape);
    // Records `count` new consumer group ids and returns them.
    Result<std::vector<std::string>> reserve_groups(std::uint32_t count);
    // Deletes all recorded groups and topics.  Those that do not exist are skipped.
    Status remove_all();

private:
    KafkaAdmin& admin_;
    const KafkaOptions& options_;
    const std::string directory_;
    const std::string stem_;
    std::uint32_t count_ = 0;
};

}  // namespace walrus::compare
