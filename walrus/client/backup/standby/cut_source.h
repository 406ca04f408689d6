// CutSource: takes a cut of the source a few times per second.
//
// A Walrus source takes a SourceCut itself, so that its commits never wait for the long link.  For
// any other source, a cut has the last stable offsets, and group offsets that were read earlier.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "walrus/client/backup/standby/connection.h"
#include "walrus/client/backup/standby/journal.h"
#include "walrus/client/backup/standby/options.h"
#include "walrus/client/backup/standby/problems.h"
#include "walrus/client/backup/standby/worker.h"

namespace walrus::client::backup {

// Thread-safe.  `options` and `problems` must outlive it.
class CutSource {
public:
    // Its thread calls `on_cut` after each cut.
    CutSource(const StandbyOptions& options, const std::string& source_id, Problems& problems,
              std::function<void()> on_cut);

    // Returns the latest cut, unless it was returned before.
    std::optional<Cut> take();
    // Drops the cuts that were requested before this call.
    void reset();
    std::int64_t last_contact_ms() const { return last_contact_ms_; }

private:
    enum class Kind : std::uint8_t { kUnknown, kTakesCuts, kOther };

    struct HighWatermarks {
        std::int64_t taken_ms = 0;
        Offsets offsets = {};
    };

    // These two are the steps of the threads.
    std::int64_t take_cut();
    std::int64_t read_groups();
    // Returns false if the source does not know the request.
    Result<bool> ask_for_cut(KafkaNodes& source, Cut& cut);
    // Returns false if a cut has to wait for the first offsets of the groups.
    Result<bool> fill(Cut& cut);
    // Sets the cut's ends to the last stable offsets, and finds the time until which it is
    // complete.
    Status add_stable_ends(KafkaNodes& source, Cut& cut);
    Status list_groups(Cut& cut);

    const Observer& observer_;
    Problems& problems_;
    const std::function<void()> on_cut_;
    std::atomic<Kind> kind_ = Kind::kUnknown;
    std::atomic<std::int64_t> last_contact_ms_ = 0;

    // Only the thread that takes cuts uses these.
    ClusterConnection cut_connection_;
    std::int64_t hold_ms_;
    std::int64_t failures_ = 0;
    std::deque<HighWatermarks> watermarks_;  // The oldest is first.  Only it can have been reached.

    ClusterConnection group_connection_;

    std::mutex mutex_;
    std::optional<Cut> latest_;
    std::uint64_t epoch_ = 0;
    Cut groups_;  // It has the groups that a SourceCut lacks.

    Worker group_worker_{[this] { return read_groups(); }};
    Worker cut_worker_{[this] { return take_cut(); }};
};

}  // namespace walrus::client::backup
