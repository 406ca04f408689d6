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

#include "compare/command/request_channel.h"
#include "harness/driver/supervised_process.h"
#include "harness/launch/node_group.h"

namespace walrus::compare {

struct ClientLaunch {
    std::vector<std::string> arguments{};  // Empty for connect_to_node().
    std::string log{};                     // The file to which its standard error is appended.
    std::uint64_t timeout_ms = 0;
    // Called at most once, on any thread, when the process crashes, hangs or breaks the protocol.
    std::function<void(const Error&)> on_failure{};
};

// Thread-safe.  Every request gets exactly one outcome, at the latest when the process is closed.
class ClientProcess final : public RequestChannel {
public:
    // Starts the program, and returns when it has replied to a ping.
    static Result<std::unique_ptr<ClientProcess>> start(ClientLaunch launch);
    // Connects to a library adapter, which the caller then starts with `streams`.  That process may
    // exit or be silent without being broken.  Its output goes to the log, except for the replies.
    static Result<std::unique_ptr<ClientProcess>> connect_to_node(
        ClientLaunch launch, harness::StandardStreams& streams);
    ~ClientProcess() override;
    ClientProcess(const ClientProcess&) = delete;
    ClientProcess& operator=(const ClientProcess&) = delete;

    // Fails with kPoisoned if the process is closed.
    Status send(nlohmann::json request, ReplyHandler handler) override;
    Result<nlohmann::json> call(nlohmann::json request) override;
    // A timeout of drain() closes the process, and so does fail().
    Status drain() override;
    Error fail(const std::string& what) override;
    // Ends the standard input of the process after the requests that were already sent.
    void close_input();

    pid_t pid() const { return pid_; }
    // Returns the total time during which at least one request was in flight.
    std::uint64_t busy_ns() const;

private:
    struct Request {
        std::string operation;
        ReplyHandler handler;
    };

    explicit ClientProcess(ClientLaunch launch) : launch_(std::move(launch)) {}
    bool is_node() const { return launch_.arguments.empty(); }
    // Opens the log and the streams, and returns the ends that the process gets.
    Result<harness::StandardStreams> open_streams();
    // The thread's function.  It owns the process, which the kernel ties to the starting thread.
    void run(std::promise<Status> started);
    // Exchanges lines with the process until it is closed.  Returns false if its output ends first.
    bool serve();
    // Rejects further requests, and gives those in flight an unknown outcome.
    void abandon_requests(const std::string& reason);
    // Reads from the process and handles the complete lines.  Returns false at the end of its
    // output.
    bool receive();
    void handle_line(std::string_view line);
    // Fails the client if it has requests and has not replied for the timeout.
    void check_progress();
    // Writes as much of `unsent_` as the socket takes.  The caller holds the mutex.
    void flush();
    void close();
    void wake();

    const ClientLaunch launch_;
    harness::FileDescriptor input_;  // Our end of its standard input.
    harness::FileDescriptor output_;
    harness::FileDescriptor log_;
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
    bool is_input_closed_ = false;
    bool is_closed_ = false;
    Status failure_;

    std::thread thread_;
};

}  // namespace walrus::compare
