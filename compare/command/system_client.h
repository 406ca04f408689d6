// The operations that the driver "command" needs from a client of the system under test.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/driver.h"

namespace walrus::compare {

using RecordVisitor = std::function<void(std::uint64_t offset, Bytes value)>;

// Reads one topic.  Used by one thread at a time.
class TopicSource {
public:
    virtual ~TopicSource() = default;

    // Visits some of the records at `offset` and after it, in order, and returns their number.
    // Returns 0 only at the end of the topic.  A call that fails has visited no record.
    virtual Result<std::uint64_t> read(std::uint64_t offset, const RecordVisitor& visit) = 0;
    // Works as in harness::Reader.
    virtual bool leave_backlog() { return false; }
};

// producer() and source() may be called from any thread, and the other methods from one thread.
// The error kClosed means that the client itself is broken.  After any other error, the caller may
// try again.
class SystemClient {
public:
    virtual ~SystemClient() = default;

    // Succeeds if the topic already exists.
    virtual Status create_topic(const std::string& topic) = 0;
    virtual Status delete_topic(const std::string& topic) = 0;
    // Returns the name of the node that accepts appends to the topic, such as "n2".
    virtual Result<std::string> leader(const std::string& topic) = 0;
    // `transactional_id` is empty for a producer without transactions.
    virtual Result<std::unique_ptr<harness::Producer>> producer(
        const std::vector<std::string>& topics, const std::string& transactional_id) = 0;
    // If `node` is given, the source connects to that node first.
    virtual Result<std::unique_ptr<TopicSource>> source(const std::string& topic,
                                                        std::optional<std::uint32_t> node) = 0;

    // These are as in harness::System.
    virtual Status forget_consumed_records() { return {}; }
    virtual Status check() const = 0;
    virtual harness::ClientBottleneck bottleneck() const = 0;
};

}  // namespace walrus::compare
