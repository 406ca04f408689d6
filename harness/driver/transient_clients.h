// TransientClients: clients and topics that exist for one short task, beside the load.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "harness/driver/driver.h"
#include "harness/driver/streams.h"

namespace walrus::harness {

// These clients leave producer ids and transactional ids behind, and no client can delete those.
// Only brokers that the harness started therefore offer this interface (Nodes).
//
// producer() and read_committed() may be called from any thread.  create_topic() and
// delete_topic() are used by one thread at a time.
class TransientClients {
public:
    virtual ~TransientClients() = default;

    // Creates a producer for the partitions of `topics`, with a new producer id.  The producer is
    // transactional if `transactional_id` is not empty.  It has then ended the open transaction of
    // any earlier producer with that id.
    virtual Result<std::unique_ptr<Producer>> producer(const TopicSet& topics,
                                                       const std::string& transactional_id) = 0;
    // Reads the committed records of every partition with one new client, from the log start
    // offset to the present end.  After an error, the visited records are a prefix of each log.
    virtual Status read_committed(const TopicSet& topics,
                                  const std::function<void(const IncomingRecord&)>& visit) = 0;
    // Creates a topic without retention, and waits for its leaders.  The topic may exist after an
    // error.
    virtual Status create_topic(const std::string& name, std::uint32_t partitions) = 0;
    // Deletes a topic.  A topic that does not exist is not an error.
    virtual Status delete_topic(const std::string& name) = 0;
};

}  // namespace walrus::harness
