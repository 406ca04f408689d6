// ChildJobs: hands jobs to child processes and takes their answers (the parent's side of job.h).
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "harness/runner/child_process.h"
#include "harness/runner/job.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Receives the progress lines of a child.  It may be empty.
using ChildProgress = std::function<void(const std::string&)>;

// What a child prints goes to a log file, which is removed again when it stays empty.
class ChildJobs {
public:
    explicit ChildJobs(std::string executable) : executable_(std::move(executable)) {}

    // Starts a child with `job`; its answer is still to be read.
    Result<ChildProcess> start(const Job& job, const std::string& log) const;
    // kCorruption: the answer is no answer.  Otherwise the errors of ChildProcess::read_line, with
    // the last line of the log.  The timeout starts again with each progress line.
    static Result<Answer> read_answer(ChildProcess& child, const std::string& log,
                                      std::uint64_t timeout_ms,
                                      OnSignal on_signal = OnSignal::kStopWaiting,
                                      const ChildProgress& progress = {});
    // As read_answer(), but an error in the answer is returned as kIo.
    static Result<Answer> read_success(ChildProcess& child, const std::string& log,
                                       std::uint64_t timeout_ms,
                                       OnSignal on_signal = OnSignal::kStopWaiting,
                                       const ChildProgress& progress = {});
    // A job that needs no orderly end: starts, waits as read_success() does, kills.
    Result<Answer> ask(const Job& job, const std::string& log, std::uint64_t timeout_ms,
                       OnSignal on_signal = OnSignal::kStopWaiting,
                       const ChildProgress& progress = {}) const;

    // `error` with the last line the child said.
    static Error with_last_words(const Error& error, const std::string& log);
    static void remove_if_empty(const std::string& log);

private:
    std::string executable_;
};

}  // namespace walrus::harness
