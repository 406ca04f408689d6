// TopicChurn: a series of short-lived topics.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "harness/resilience/clients/churn_context.h"

namespace walrus::harness {

// Each topic gets records, lives until the next call, and is read back before it is deleted.  Used
// by one thread at a time.
class TopicChurn {
public:
    explicit TopicChurn(const ChurnContext& context) : context_(context) {}

    // Retires the previous topic, and creates and fills the next one.
    void run_once();
    // Reads the present topic back, deletes it and records its life.  It also retries earlier
    // deletions that failed.
    void retire();

private:
    struct LiveTopic {
        TopicSet topic = {};
        std::set<std::uint64_t> acknowledged = {};  // The sequences of its records.
        Status status = {};                         // The first error of its life.
    };

    // Creates the topic and writes its records.
    Status fill(LiveTopic& live) const;
    // Removes the records that are in the topic from `live.acknowledged`.
    Status read_back(LiveTopic& live) const;

    const ChurnContext context_;
    std::uint64_t count_ = 0;  // The topics so far.
    std::optional<LiveTopic> live_;
    std::vector<std::string> undeleted_;
};

}  // namespace walrus::harness
