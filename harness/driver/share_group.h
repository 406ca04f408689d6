// ShareGroup: the clients of one share group (KIP-932), for fault runs and for steps.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "harness/driver/streams.h"

namespace walrus::harness {

// The group config share.delivery.count.limit.  It is the highest that brokers allow by default, so
// that faults rarely make a broker archive a record.
inline constexpr std::uint32_t kShareDeliveryLimit = 10;

struct ShareConsumerOptions {
    std::uint32_t max_records = 1;  // For each ShareFetch request, in the mode record_limit.
    // Each poll() ends with a ShareAcknowledge request, like the Java client's commitSync().
    // Otherwise the acknowledgements travel with the next ShareFetch request.
    bool commit_sync = false;
    std::uint32_t heartbeat_ms = 0;  // 0 selects the interval that the coordinator asks for.
    std::uint32_t timeout_ms = 30'000;
};

// What the coordinator reports about one partition.  -1 means that it does not know.
struct ShareProgress {
    std::int64_t start_offset = -1;  // All records before this offset are finished.
    std::int64_t lag = -1;           // The number of unfinished records.
};

// Any thread may call the methods.  The object must outlive its consumers.
class ShareGroup {
public:
    virtual ~ShareGroup() = default;

    // Returns a new member that subscribes to all topics.  It accepts every record that it gives to
    // the listener, and reports the outcome with accepted().  It stays usable after an error of
    // poll(), and the code is kNotLeader if a retry can cure that error.  Pausing the member sends
    // its outstanding acknowledgements.
    virtual std::unique_ptr<GroupConsumer> consumer(const ShareConsumerOptions& options,
                                                    ConsumerListener& listener) const = 0;
    // Asks the coordinator once, and returns one entry for each partition.
    virtual Result<std::vector<ShareProgress>> progress() const = 0;
};

}  // namespace walrus::harness
