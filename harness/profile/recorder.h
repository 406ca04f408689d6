// Records the stacks of this process's descendants with perf, in chosen windows of time.
//
// Two perf processes attach to this process, and every process that it starts afterwards inherits
// their events.  One copies the stack for DWARF unwinding, which works for optimised programs
// without frame pointers.  The other follows frame pointers, which is the only way through the code
// of a JVM.  Both take samples only inside a window.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "harness/driver/supervised_process.h"
#include "harness/profile/java_frames.h"
#include "harness/profile/perf_script.h"
#include "harness/profile/profile.h"

namespace walrus::harness {

// Makes a trial recording.  Fails with kUnsupported, and says how to install or permit perf.
Status check_perf();

// Returns the sampling period that gives enough samples in `recorded_ns`, and bounds their size.
std::uint64_t sampling_period_ns(std::uint64_t recorded_ns);

// Does the work of a window, and returns the amount of work and the brokers.  It may also return a
// part of its time as the window.  Without that, all of its time counts.
using WindowWork = std::function<Result<SampleWindow>()>;

// Used by the main thread.  Only one recorder may exist at a time.
class Recorder {
public:
    static Result<std::unique_ptr<Recorder>> start(std::uint64_t period_ns);
    // Deletes the raw recordings.  They contain stack memory, and so can contain secrets.
    ~Recorder();
    Recorder(const Recorder&) = delete;
    Recorder& operator=(const Recorder&) = delete;

    // Samples while `work` runs, for the profile with the index `profile`.
    Status record(std::size_t profile, const WindowWork& work);

    // A child process passes this to record_for_parent().
    const std::string& directory() const { return directory_; }
    // Takes over the window that a child has recorded.  Fails if there is none.
    Status take_child_window(std::size_t profile);

    // Ends the recording, and fills in all profiles that have no error yet.  A failure becomes
    // their error.  Call it after the recorded processes have ended.
    void finish(std::vector<Profile>& profiles, const std::function<bool()>& is_interrupted);

private:
    Recorder(std::string directory, std::uint64_t period_ns);
    // Starts one perf process, and returns when it is ready.
    Status start_perf(const std::string& unwinding, const std::string& buffer_size);
    // Unwinds the recording of the `index`-th perf process.
    Result<FoldedRecording> fold(std::size_t index, std::size_t profiles,
                                 const std::function<bool()>& is_interrupted) const;

    const std::string directory_;
    const std::uint64_t period_ns_;
    const bool has_kernel_;
    const JavaProfilingOptions java_options_;
    std::vector<std::unique_ptr<SupervisedProcess>> perfs_;
    std::vector<SampleWindow> windows_;
};

// Runs `work` in a child of the process that has the recorder of `directory`, and records its
// window.
Status record_for_parent(const std::string& directory, const WindowWork& work);

}  // namespace walrus::harness
