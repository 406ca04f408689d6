// The writers of a fault injection run, built on Kafka's Java producer.
#pragma once

#include <memory>
#include <string>

#include "harness/driver/streams.h"

namespace walrus::compare {

// Opens a producer in the host at `socket`.  It supports asynchronous appends of single records.
Result<std::unique_ptr<harness::Producer>> make_java_appender(const std::string& socket,
                                                              const harness::Settings& properties,
                                                              const harness::TopicSet& topics);

}  // namespace walrus::compare
