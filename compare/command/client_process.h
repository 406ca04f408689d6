// One process of a user's client program, which speaks JSON lines (harness/docs/drivers.md).
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <thread>
#include <vector>

#include "harness/driver/supervised_process.h"

namespace walrus::compare {

struct ClientLaunch {
    std::vector<std::string> arguments;
    std::string log;  // The file to which its standard error is appended.
    std::uint64_t timeout_ms = 0;
    // Called at most once, on any thread, when the process crashes, hangs or breaks the protocol.
    std::function<void(const Error&)> on_failure;
};

// Thread-safe.  Every request gets exactly one outcome, at the latest when the process is closed.
class ClientProcess {
public:
    // Receives a reply with "ok": true, or an error.  The code kFenced means that the system
    // rejected the request, and kIo that its outcome is unknown.  Handlers run one at a time, on
    // the thread of this object.
    using ReplyHandler = std::function<void(const Result<nlohmann::json>&)>;

    // Starts the program, and returns when it has replied to a ping.
    static Result<std::unique_ptr<ClientProcess>> start(ClientLaunch launch);
    ~ClientProcess();
    ClientProcess(const ClientProcess&) = delete;
    ClientProcess& operator=(const ClientProcess&) = delete;

    // Sends the request without blocking.  Fails with kPoisoned if the process is closed, and then
    // does not call the handler.
    Status send(nlohmann::json request, ReplyHandler handler);
    // Sends the request and waits for its reply.  Fails with kClosed if the client is broken.
    Result<nlohmann::json> call(nlohmann::json request);
    // Waits for all replies.  After the timeout, it closes the process and fails with kTimeout.
    Status drain();
    // Reports a broken client and closes the process.  `what` continues "the client program ...".
    Error fail(const std::string& what);

    pid_t pid() const { return pid_; }
    // Returns the total time during which at least one request was in flight.
    std::uint64_t busy_ns() const;

private:
    struct Request {
        std::string operation;
        ReplyHandler handler;
    };

    explicit ClientProcess(ClientLaunch launch) : launch_(std::move(launch)) {}
    // The thread's function.  It owns the process, which the kernel ties to the starting thread.
    void run(std::promise<Status> started);
    // Exchanges lines with the process until it is closed.
    void serve(harness::SupervisedProcess& process, int output);
    // Reads from the process and handles the complete lines.  Returns false at the end of its
    // output.
    bool receive(int output);
    void handle_line(std::string_view line);
    // Fails the client if it has requests and has not replied for the timeout.
    void check_progress();
    // Writes as much of `unsent_` as the socket takes.  The caller holds the mutex.
    void flush();
    void close();
    void wake();

    const ClientLaunch launch_;
    harness::FileDescriptor input_;  // Our end of its standard input.
    harness::FileDescriptor wake_;
    pid_t pid_ = 0;
    std::string received_;  // The incomplete last line.  Only the thread uses it.

    mutable std::mutex mutex_;
    std::condition_variable idle_;
    std::string unsent_;
    std::size_t unsent_start_ = 0;
    std::map<std::uint64_t, Request> requests_;
    std::uint64_t next_id_ = 1;
    std::uint64_t unfinished_ = 0;   // Requests whose handlers have not returned.
    std::uint64_t progress_ns_ = 0;  // The last reply, or the request that ended an idle period.
    std::uint64_t busy_ns_ = 0;      // Counted up to `progress_ns_`.
    bool is_closed_ = false;
    Status failure_;

    std::thread thread_;
};

}  // namespace walrus::compare
