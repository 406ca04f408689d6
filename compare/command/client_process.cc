#include "compare/command/client_process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::compare {
namespace {

using nlohmann::json;

constexpr int kProgressCheckMs = 100;
constexpr std::uint64_t kExitWaitMs = 1'000;
constexpr std::size_t kMaxReplyBytes = 64 << 20;

std::uint64_t monotonic_ns() {
    return harness::machine_clock().monotonic_ns();
}

// Converts a well-formed reply into the outcome of its request.
Result<json> outcome_of(json reply) {
    if (reply["ok"] == true) return reply;
    const json& text = reply["error"];
    return Error{reply["rejected"] == true ? Errc::kFenced : Errc::kIo,
                 text.is_string() ? harness::output_excerpt(text.get<std::string>())
                                  : "the client program gave no reason"};
}

}  // namespace

Result<std::unique_ptr<ClientProcess>> ClientProcess::start(ClientLaunch launch) {
    std::unique_ptr<ClientProcess> client(new ClientProcess(std::move(launch)));
    std::promise<Status> promise;
    std::future<Status> started = promise.get_future();
    client->thread_ = std::thread(&ClientProcess::run, client.get(), std::move(promise));
    if (const Status status = started.get(); !status) {
        return client->fail("could not be started: " + status.error().message);
    }
    const auto reply = client->call({{"op", "ping"}});
    if (reply) return client;
    return client->fail("replied to a ping with an error: " + reply.error().message);
}

Result<std::unique_ptr<ClientProcess>> ClientProcess::connect_to_node(
    ClientLaunch launch, harness::StandardStreams& streams) {
    std::unique_ptr<ClientProcess> client(new ClientProcess(std::move(launch)));
    auto opened = client->open_streams();
    if (!opened) return std::move(opened).error();
    streams = std::move(*opened);
    client->thread_ = std::thread([self = client.get()] {
        self->serve();
        self->abandon_requests("the library's process ended before it replied");
    });
    return client;
}

ClientProcess::~ClientProcess() {
    close();
    if (thread_.joinable()) thread_.join();
}

Status ClientProcess::send(json request, ReplyHandler handler) {
    const std::lock_guard lock(mutex_);
    if (is_closed_ || is_input_closed_)
        return Error{Errc::kPoisoned, "the client program is not running"};
    if (requests_.empty()) progress_ns_ = monotonic_ns();
    request["id"] = next_id_;
    requests_[next_id_++] = {request["op"].get<std::string>(), std::move(handler)};
    ++unfinished_;
    const bool was_blocked = !unsent_.empty();
    unsent_ += request.dump();
    unsent_ += '\n';
    if (was_blocked) return {};
    flush();
    if (!unsent_.empty()) wake();
    return {};
}

Result<json> ClientProcess::call(json request) {
    const auto promise = std::make_shared<std::promise<Result<json>>>();
    std::future<Result<json>> future = promise->get_future();
    Status sent = send(std::move(request),
                       [promise](const Result<json>& reply) { promise->set_value(reply); });
    // The thread fails a client that does not reply, so this wait ends.
    Result<json> reply = sent ? future.get() : Result<json>(std::move(sent).error());
    const std::lock_guard lock(mutex_);
    if (!failure_) return failure_.error();
    return reply;
}

Status ClientProcess::drain() {
    std::unique_lock lock(mutex_);
    // check_progress() comes first for a client that hangs, and gives the better explanation.
    const std::chrono::milliseconds timeout(launch_.timeout_ms + 2 * kExitWaitMs);
    const auto is_idle = [&] { return unfinished_ == 0; };
    if (idle_.wait_for(lock, timeout, is_idle)) return {};
    is_closed_ = true;
    wake();
    idle_.wait(lock, is_idle);
    return Error{Errc::kTimeout, "the client program did not finish its appends in time"};
}

Error ClientProcess::fail(const std::string& what) {
    const std::string log =
        harness::output_excerpt(harness::read_whole_file(launch_.log).value_or(""));
    const std::lock_guard lock(mutex_);
    if (!failure_) return failure_.error();
    failure_ = Error{Errc::kClosed,
                     fmt::format("the {} {}{}{}", is_node() ? "library adapter" : "client program",
                                 what, log.empty() ? "" : "; its standard error: ", log)};
    launch_.on_failure(failure_.error());
    is_closed_ = true;
    wake();
    return failure_.error();
}

void ClientProcess::close_input() {
    const std::lock_guard lock(mutex_);
    is_input_closed_ = true;
    wake();
}

std::uint64_t ClientProcess::busy_ns() const {
    const std::lock_guard lock(mutex_);
    return busy_ns_;
}

Result<harness::StandardStreams> ClientProcess::open_streams() {
    wake_ = harness::FileDescriptor(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!wake_.valid()) return harness::os_error("create", "an eventfd", errno);
    auto log = harness::open_file(launch_.log, O_WRONLY | O_CREAT | O_APPEND);
    if (!log) return std::move(log).error();
    log_ = std::move(*log);
    auto out = harness::make_pipe();
    if (!out) return std::move(out).error();
    output_ = std::move(out->read_end);
    // Standard input is a socket, because writing to it then raises no SIGPIPE.
    std::array<int, 2> in = {-1, -1};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, in.data()) != 0)
        return harness::os_error("create", "a socket pair", errno);
    input_ = harness::FileDescriptor(in[0]);
    return harness::StandardStreams{.input = harness::FileDescriptor(in[1]),
                                    .output = std::move(out->write_end)};
}

void ClientProcess::run(std::promise<Status> started) {
    auto streams = open_streams();
    if (!streams) return started.set_value(streams.error());
    const auto process = harness::SupervisedProcess::start({.arguments = launch_.arguments,
                                                            .input = streams->input.get(),
                                                            .output = streams->output.get(),
                                                            .error = log_.get()});
    if (!process) return started.set_value(process.error());
    *streams = {};
    pid_ = (*process)->pid();
    started.set_value({});
    if (!serve()) {
        const auto ended = (*process)->wait(kExitWaitMs);
        fail(fmt::format("{}, but it must keep running and report errors in its replies",
                         ended ? ended->text() : "closed its standard output"));
    }
    // The process must be gone before an outcome is called unknown, so that it sends nothing later.
    (*process)->kill();
    abandon_requests("the client program was stopped before it replied");
}

void ClientProcess::abandon_requests(const std::string& reason) {
    std::unique_lock lock(mutex_);
    is_closed_ = true;
    const Error error{Errc::kIo, failure_ ? reason : failure_.error().message};
    const auto abandoned = std::exchange(requests_, {});
    lock.unlock();
    for (const auto& [id, request] : abandoned) request.handler(error);
    lock.lock();
    unfinished_ = 0;
    idle_.notify_all();
}

bool ClientProcess::serve() {
    for (;;) {
        std::unique_lock lock(mutex_);
        if (is_closed_) return true;
        flush();
        if (is_input_closed_ && unsent_.empty()) ::shutdown(input_.get(), SHUT_WR);
        std::array<pollfd, 3> wanted = {{{output_.get(), POLLIN, 0},
                                         {wake_.get(), POLLIN, 0},
                                         {unsent_.empty() ? -1 : input_.get(), POLLOUT, 0}}};
        lock.unlock();
        ::poll(wanted.data(), wanted.size(), kProgressCheckMs);
        eventfd_t ignored = 0;
        if (wanted[1].revents != 0) ::eventfd_read(wake_.get(), &ignored);
        if (wanted[0].revents != 0 && !receive()) return false;
        if (!is_node()) check_progress();
    }
}

bool ClientProcess::receive() {
    std::array<char, 65536> buffer;
    const ssize_t size = ::read(output_.get(), buffer.data(), buffer.size());
    if (size <= 0) return size < 0 && errno == EINTR;
    std::string_view rest(buffer.data(), static_cast<std::size_t>(size));
    for (std::size_t end = 0; (end = rest.find('\n')) != std::string_view::npos;) {
        received_ += rest.substr(0, end);
        handle_line(received_);
        received_.clear();
        rest.remove_prefix(end + 1);
    }
    received_ += rest;
    if (received_.size() > kMaxReplyBytes) {
        fail(fmt::format("printed a line of more than {}", harness::format_bytes(kMaxReplyBytes)));
    }
    return true;
}

void ClientProcess::handle_line(std::string_view line) {
    if (line.find_first_not_of(" \t\r") == std::string_view::npos) return;
    json reply = json::parse(line, nullptr, false);
    if (is_node() && !reply.contains("id") && !reply.contains("ok")) {
        // Many libraries print their log to standard output.  A lost line changes no verdict.
        static_cast<void>(harness::write_all(log_.get(), fmt::format("{}\n", line)).has_value());
        return;
    }
    if (!reply.is_object() || !reply["id"].is_number_unsigned() || !reply["ok"].is_boolean()) {
        fail(
            fmt::format("printed `{}`, but each line of its standard output must be a JSON object "
                        "with the request's \"id\" and a boolean \"ok\"",
                        harness::output_excerpt(line)));
        return;
    }
    std::unique_lock lock(mutex_);
    const auto request = requests_.extract(reply["id"].get<std::uint64_t>());
    const std::uint64_t now_ns = monotonic_ns();
    if (request) busy_ns_ += now_ns - std::min(now_ns, std::exchange(progress_ns_, now_ns));
    lock.unlock();
    if (!request) {
        fail(fmt::format("replied to request {}, which was not sent or already has a reply",
                         reply["id"].dump()));
        return;
    }
    request.mapped().handler(outcome_of(std::move(reply)));
    lock.lock();
    if (--unfinished_ == 0) idle_.notify_all();
}

void ClientProcess::check_progress() {
    std::unique_lock lock(mutex_);
    const std::uint64_t timeout_ns = launch_.timeout_ms * 1'000'000;
    if (requests_.empty() || monotonic_ns() < progress_ns_ + timeout_ns) return;
    const std::string operation = requests_.begin()->second.operation;
    lock.unlock();
    fail(
        fmt::format("did not reply to \"{}\" within {} (the setting client_timeout); it must flush "
                    "its output after each line, and give each call to the system a timeout",
                    operation, harness::format_duration(timeout_ns)));
}

void ClientProcess::flush() {
    if (unsent_.empty()) return;
    const ssize_t sent = ::send(input_.get(), unsent_.data() + unsent_start_,
                                unsent_.size() - unsent_start_, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0 && (errno == EAGAIN || errno == EINTR)) return;
    // After any other error the process reads no more.  serve() finds out that it exited or hangs.
    unsent_start_ = sent < 0 ? unsent_.size() : unsent_start_ + static_cast<std::size_t>(sent);
    if (2 * unsent_start_ >= unsent_.size()) unsent_.erase(0, std::exchange(unsent_start_, 0));
}

void ClientProcess::close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    wake();
}

void ClientProcess::wake() {
    ::eventfd_write(wake_.get(), 1);
}

}  // namespace walrus::compare
