// Combines the outcomes of single records into the outcome of an append.
#pragma once

#include <cstddef>
#include <cstdint>
#include <future>
#include <mutex>
#include <optional>
#include <utility>

#include "harness/driver/driver.h"

namespace walrus::compare {

// Completes an append when each of its records has an outcome.  Thread-safe.
class BatchCompletion {
public:
    BatchCompletion(harness::Completion& completion, std::size_t records)
        : completion_(completion), records_(records), waiting_(records) {}

    // Must be called once for each record.
    void record_done(const Status& status, std::optional<std::uint64_t> offset) {
        std::unique_lock lock(mutex_);
        if (!status && outcome_) outcome_ = status;
        if (--waiting_ > 0) return;
        lock.unlock();
        // Some records of a failed batch may be stored, so its outcome is unknown.
        if (!outcome_ && records_ > 1) outcome_ = Error{Errc::kIo, outcome_.error().message};
        if (outcome_ && offset && records_ == 1) completion_.placed_at(*offset);
        completion_.done(outcome_);
    }

private:
    harness::Completion& completion_;
    const std::size_t records_;
    std::mutex mutex_;
    std::size_t waiting_;
    Status outcome_;
};

// Implements Producer::append() with append_async() and drain().
inline Status append_and_wait(harness::Producer& producer, std::uint32_t topic,
                              std::span<const Bytes> records) {
    struct Waiter final : harness::Completion {
        // The waiter may be destroyed as soon as the value is set, so the promise is moved out.
        void done(const Status& status) override {
            std::promise<Status>(std::move(promise)).set_value(status);
        }
        std::promise<Status> promise;
    } waiter;
    std::future<Status> outcome = waiter.promise.get_future();
    WALRUS_RETURN_IF_ERROR(producer.append_async(topic, records, waiter));
    // drain() ensures that every append gets an outcome, which includes any error of drain().
    static_cast<void>(producer.drain().has_value());
    return outcome.get();
}

}  // namespace walrus::compare
