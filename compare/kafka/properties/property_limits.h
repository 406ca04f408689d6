// Adjusts values that Kafka's Java client accepts and librdkafka rejects.
#pragma once

#include "harness/driver/driver.h"

namespace walrus::compare {

// Replaces each number outside librdkafka's range with the nearest number inside it.
void clamp_properties(harness::Settings& properties);

// Each of these makes the complete properties of a client agree with each other.
void reconcile_producer_properties(harness::Settings& properties);
void reconcile_consumer_properties(harness::Settings& properties);

}  // namespace walrus::compare
