// Resends: what the client of a connection is about to send again.
//
// A client goes on sending before it hears that a batch was refused for the moment, and then sends
// that one again.  What it had sent in between gets the same answer, or it would lie in front.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <tuple>

#include "walrus/base/bytes.h"
#include "walrus/node/kafka/errors.h"

namespace walrus::node::kafka {

// The loops of the partitions call refused(), stored(), check(), gap_error(), empty() and
// has_retried_for_long(), which are thread-safe.  Only the connection's loop calls the other
// methods.
class Resends {
public:
    // How an idempotent producer has numbered a batch; others do not.
    struct Stamp {
        std::int64_t producer = -1;
        std::int16_t epoch = -1;
        std::int32_t sequence = -1;
        bool is_transactional = false;
    };
    // Of what may be a batch.
    static Stamp stamp_of(Bytes batch);

    struct Place {
        std::string_view topic;
        std::int32_t partition = 0;
    };

    // The batch was answered with `error`.
    void refused(const Place& place, const Stamp& stamp, ErrorCode error, std::uint64_t now_ms);
    // Notes that the partition has the batch, and therefore all earlier batches of its producer.
    void stored(const Place& place, const Stamp& stamp);
    // The answer to a batch that was sent too early; kNone: it may be taken.
    ErrorCode check(const Place& place, const Stamp& stamp, std::uint64_t arrival_ms);
    // Returns the error for a batch that its partition has found out of sequence.  If a rejection
    // on this connection explains the gap, the error is that of the rejection.  On
    // OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would start a new epoch and repeat all
    // unacknowledged batches, even those that are stored.
    ErrorCode gap_error(const Place& place, const Stamp& stamp);
    bool empty() const { return is_empty_; }

    // Notes a NOT_ENOUGH_REPLICAS response.  Returns true once for every few seconds in which the
    // client has kept receiving that error.
    bool has_retried_for_long(std::uint64_t now_ms);

    void note(const Stamp& stamp) { has_unnumbered_ = has_unnumbered_ || stamp.producer < 0; }
    // The client has sent a batch without a number.
    bool has_unnumbered() const { return has_unnumbered_; }

    // The client has asked who leads, so for a moment it is on its way there.  librdkafka sleeps
    // for a second when a batch is acknowledged meanwhile by a node that has only passed it on.
    void asks_for_leaders(std::uint64_t now_ms) { moving_until_ms_ = now_ms + kMovingMs; }
    bool may_be_moving() const { return moving_until_ms_ != 0; }
    bool is_moving(std::uint64_t now_ms) {
        if (now_ms >= moving_until_ms_) moving_until_ms_ = 0;
        return may_be_moving();
    }

private:
    // The batches of one partition that were rejected since the client last began to retry.  The
    // rejections can occur in any order.
    struct Awaited {
        Stamp first;  // This is the lowest sequence.  A gap after it is not the client's fault.
        Stamp last;   // This is the highest sequence.  A batch that does not follow it is a retry.
        ErrorCode error = ErrorCode::kNone;
        std::uint64_t refused_ms = 0;
        std::uint64_t last_ms = 0;  // When a batch for the partition was refused here or there.
    };
    using AwaitedMap = std::map<std::tuple<std::int32_t, std::string>, Awaited, std::less<>>;

    static bool is_early(const Awaited& awaited, const Stamp& stamp, std::uint64_t now_ms);
    AwaitedMap::iterator find(const Place& place);
    void erase(AwaitedMap::iterator entry);

    std::mutex mutex_;  // It guards awaited_ and the times of the rejections.
    std::atomic<bool> is_empty_ = true;
    AwaitedMap awaited_;  // It is nearly always empty.
    static constexpr std::uint64_t kMovingMs = 150;
    std::uint64_t moving_until_ms_ = 0;
    bool has_unnumbered_ = false;
    // The first and the latest NOT_ENOUGH_REPLICAS response of the current series.
    std::uint64_t first_rejected_ms_ = 0;
    std::uint64_t last_rejected_ms_ = 0;
};

}  // namespace walrus::node::kafka
