// librdkafka's handles with exactly the properties of a scenario.
#pragma once

#include "harness/driver/driver.h"
#include "walrus/client/rdkafka.h"

namespace walrus::compare {

using client::rd_error, client::RdHandle, client::RdQueue, client::RdTopic;

// What a delivery report says: stored; certainly not stored (kTooLarge, kClosed); or may be
// (kTimeout).
Status delivery_status(const rd_kafka_message_t& message);

// Called for each delivery report, on the thread that polls.
using DeliveryCallback = void (*)(rd_kafka_t*, const rd_kafka_message_t*, void* opaque);

// kInvalidArgument: librdkafka refuses a property.
Result<RdHandle> make_rd_handle(rd_kafka_type_t type, const harness::Settings& properties,
                                DeliveryCallback on_delivery = nullptr, void* opaque = nullptr);

// The live values of the properties named in `asked`.
harness::Settings live_properties(rd_kafka_t& handle, const harness::Settings& asked);

}  // namespace walrus::compare
