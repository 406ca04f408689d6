// RemoteContext: the object store and the state that all event loops of a broker share.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "walrus/base/mutex.h"
#include "walrus/cluster/member/jobs.h"
#include "walrus/net/seldom.h"
#include "walrus/objectstore/metered_store.h"

namespace walrus::broker {

struct RemoteOptions {
    // These run blocking calls of the store.  Uploads never wait behind downloads.
    member::Jobs::Runner run_download = {};
    member::Jobs::Runner run_upload = {};
    std::uint64_t object_bytes = 64 << 20;  // An object ends with the batch that reaches this size.
    std::uint32_t parallel_uploads = 2;
    std::uint64_t check_interval_ms = 15'000;        // For sealed segments to upload or to offload.
    std::uint64_t checkpoint_interval_ms = 300'000;  // 0 turns checkpoints off.
    std::uint32_t checkpoints_kept = 12;
    std::uint64_t cleanup_interval_ms = 300'000;
    std::uint64_t reservation_timeout_ms = 900'000;
    bool is_read_only = false;
    std::string location_suffix = {};  // It tells stores with the same URL apart: " at ENDPOINT".
    std::uint32_t hourly_checkpoints_kept = 0;
    std::uint32_t daily_checkpoints_kept = 0;
    std::uint64_t hour_ms = 3'600'000;
    // A checkpoint waits this long for an offline partition, and this long for any upload.  Then it
    // becomes partial.
    std::uint64_t offline_timeout_ms = 10'000;
    std::uint64_t stall_timeout_ms = 300'000;
    // local.retention.ms counts as at least this long for a partition's last two segments.
    std::uint64_t min_quiet_ms = 15'000;
    std::uint64_t erasure_deadline_ms = 0;     // 0 means no deadline.
    std::uint64_t scrub_bytes_per_second = 0;  // 0 turns the scans off.
    std::uint64_t scrub_interval_ms = 0;
    std::uint64_t return_bytes_per_second = 0;  // For copies to the disks.  0 means no limit.
    // Returns when the data directory was created, or 0 if that is unknown.  It blocks.
    std::function<std::uint64_t()> directory_birth_ns = [] { return std::uint64_t{0}; };
};

// Thread-safe.
class RemoteContext {
public:
    // `store` must outlive the context.
    RemoteContext(objectstore::ObjectStore& store, RemoteOptions options)
        : options_(std::move(options)), store_(store) {}

    const RemoteOptions& options() const { return options_; }
    objectstore::MeteredStore& store() { return store_; }

    // Records how the latest attempt of an activity, such as "upload", has ended.  Logs a failure
    // at most once a minute, and the success that follows one.
    void report(const std::string& activity, const Status& status, std::uint64_t now_ms);
    // Forgets the failure of an activity that this broker no longer performs.
    void forget(const std::string& activity);
    // Returns the error message of each activity whose latest attempt has failed.
    std::map<std::string, std::string> failures() const;

    // The number of reads that found an object missing or corrupt.
    std::atomic<std::uint64_t> corrupt_reads = 0;
    // A checkpoint needs records that a new compaction could remove.
    std::atomic<bool> holds_compaction = false;

private:
    const RemoteOptions options_;
    objectstore::MeteredStore store_;
    mutable Mutex mutex_;
    std::map<std::string, std::string> failures_;
    net::Seldom log_limiter_;
};

}  // namespace walrus::broker
