// TrimQueue: moves log starts, many of them in one command of the metadata log.
#pragma once

#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// On the loop.  `core` outlives it.  Those that come while one is being agreed on share the next
// command.
class TrimQueue {
public:
    explicit TrimQueue(Core& core) : core_(core) {}

    // Records of the topic below `log_start`, which is readable, are gone when this is answered.
    // kTimeout: perhaps.
    void add(const cluster::TopicTrim& trim, StatusCallback done);
    // Answers all that waits.
    void close();

private:
    struct Trim {
        cluster::TopicTrim trim;
        StatusCallback done;
    };

    void flush();

    Core& core_;
    std::vector<Trim> waiting_;
    bool flushing_ = false;
};

}  // namespace walrus::broker
