#include "compare/kafka/properties/property_limits.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "compare/kafka/properties/properties_file.h"
#include "walrus/base/text.h"

namespace walrus::compare {
namespace {

struct PropertyRange {
    const char* name;
    std::int64_t min;
    std::int64_t max;
};

// The ranges come from librdkafka's CONFIGURATION.md.
constexpr auto kPropertyRanges = std::to_array<PropertyRange>({
    {"auto.commit.interval.ms", 0, 86'400'000},
    {"batch.size", 1, INT32_MAX},
    {"connections.max.idle.ms", 0, INT32_MAX},
    {"fetch.max.bytes", 1000, 2'147'483'135},  // It cannot be less than message.max.bytes.
    {"fetch.message.max.bytes", 1, 1'000'000'000},
    {"fetch.min.bytes", 1, 100'000'000},
    {"fetch.wait.max.ms", 0, 300'000},
    {"linger.ms", 0, 900'000},
    {"max.in.flight.requests.per.connection", 1, 1'000'000},
    {"max.poll.interval.ms", 1, 86'400'000},
    {"message.max.bytes", 1000, 1'000'000'000},
    {"metadata.max.age.ms", 1, 86'400'000},
    {"queue.buffering.max.kbytes", 1, INT32_MAX},
    {"reconnect.backoff.max.ms", 0, 3'600'000},
    {"reconnect.backoff.ms", 0, 3'600'000},
    {"request.timeout.ms", 1, 900'000},
    {"retry.backoff.ms", 1, 300'000},
    {"session.timeout.ms", 1, 3'600'000},
    {"socket.connection.setup.timeout.ms", 1000, INT32_MAX},
    {"socket.receive.buffer.bytes", 0, 100'000'000},
    {"socket.send.buffer.bytes", 0, 100'000'000},
    {"transaction.timeout.ms", 1000, INT32_MAX},
});

std::int64_t property_number(const harness::Settings& properties, const char* name,
                             std::int64_t fallback) {
    return parse_number<std::int64_t>(property_value(properties, name)).value_or(fallback);
}

// Lowers a property to `limit` if it is larger.  `fallback` is librdkafka's default.
void cap_property(harness::Settings& properties, const char* name, std::int64_t fallback,
                  std::int64_t limit) {
    if (property_number(properties, name, fallback) > limit)
        properties[name] = std::to_string(limit);
}

void reconcile_backoff(harness::Settings& properties) {
    const std::int64_t first_ms = property_number(properties, "reconnect.backoff.ms", 100);
    if (first_ms <= property_number(properties, "reconnect.backoff.max.ms", 10'000)) return;
    properties["reconnect.backoff.max.ms"] = std::to_string(first_ms);
}

}  // namespace

void clamp_properties(harness::Settings& properties) {
    for (const PropertyRange& range : kPropertyRanges) {
        const std::int64_t value = property_number(properties, range.name, -1);
        if (value >= 0)
            properties[range.name] = std::to_string(std::clamp(value, range.min, range.max));
    }
}

void reconcile_producer_properties(harness::Settings& properties) {
    reconcile_backoff(properties);
    const std::int64_t linger_ms = property_number(properties, "linger.ms", 0);
    const std::int64_t timeout_ms = property_number(properties, "message.timeout.ms", 300'000);
    if (timeout_ms == 0 || timeout_ms > linger_ms) return;
    properties["message.timeout.ms"] = std::to_string(linger_ms + timeout_ms);
}

void reconcile_consumer_properties(harness::Settings& properties) {
    reconcile_backoff(properties);
    // For a consumer, message.max.bytes limits only the requests.
    cap_property(properties, "message.max.bytes", 1'000'000,
                 property_number(properties, "fetch.max.bytes", INT32_MAX));
    cap_property(properties, "session.timeout.ms", 45'000,
                 property_number(properties, "max.poll.interval.ms", 300'000));
}

}  // namespace walrus::compare
