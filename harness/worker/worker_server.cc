#include <fmt/format.h>
#include <httplib.h>
#include <sys/socket.h>

#include <atomic>
#include <mutex>
#include <nlohmann/json.hpp>
#include <thread>
#include <utility>

#include "harness/streams/record_source.h"
#include "harness/worker/protocol.h"
#include "harness/worker/worker.h"
#include "harness/worker/worker_session.h"
#include "harness/worker/worker_tls.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kWatchdogNs = 200'000'000;

// Thread-safe.
class Worker {
public:
    Worker(const Driver& driver, const WorkerOptions& options)
        : driver_(driver), options_(options) {}

    Result<std::string> handle(const std::string& route, const httplib::Request& request) {
        if (route == "open") return open(request);
        const std::string session = request.get_header_value(kSessionHeader);
        const Error expired{Errc::kNotFound, "the session has ended"};
        if (session != std::to_string(session_id_)) return expired;
        heard_ns_ = kernel_clock().monotonic_ns();
        // A heartbeat must not wait for a long request of the same session.
        if (route == "heartbeat") return std::string("{}");
        const std::lock_guard lock(mutex_);
        if (session_ == nullptr || session != std::to_string(session_id_)) return expired;
        if (route != "close") return session_->handle(route, request.body);
        session_.reset();
        options_.log("the benchmark has ended");
        return std::string("{}");
    }

    void end_abandoned_session() {
        const std::lock_guard lock(mutex_);
        const std::uint64_t heard_ns = heard_ns_;
        if (session_ == nullptr || kernel_clock().monotonic_ns() < heard_ns + kSessionTimeoutNs) {
            return;
        }
        session_.reset();
        options_.log("stopped the load, because the benchmark has been silent for 10 s");
    }

private:
    Result<std::string> open(const httplib::Request& request) {
        const nlohmann::json given = nlohmann::json::parse(request.body, nullptr, false);
        if (!given.is_object()) return Error{Errc::kInvalidArgument, "the request is not JSON"};
        Settings settings;
        for (const auto& [name, value] : given.items()) {
            if (!is_worker_setting(name) || !value.is_string()) {
                return Error{Errc::kInvalidArgument,
                             fmt::format("a worker does not accept the setting {}", name)};
            }
            settings[name] = value.get<std::string>();
        }
        if (settings["address"].empty()) {
            return Error{Errc::kInvalidArgument, "the request does not name a cluster"};
        }
        if (!options_.client_file.empty()) settings["client_file"] = options_.client_file;
        const std::unique_lock lock(mutex_);
        if (session_ != nullptr) return Error{Errc::kBusy, "it is running another benchmark"};
        auto system = driver_.open({.directory = "", .settings = settings});
        if (!system) {
            return Error{system.error().code,
                         system.error().message +
                             "; a worker takes TLS and SASL settings only from its own -F file"};
        }
        session_ = std::make_unique<WorkerSession>(std::move(*system));
        heard_ns_ = kernel_clock().monotonic_ns();
        options_.log(
            fmt::format("generating load on {} for {}", settings["address"], request.remote_addr));
        return std::to_string(++session_id_);
    }

    const Driver& driver_;
    const WorkerOptions& options_;
    std::atomic<std::uint64_t> session_id_{0};
    std::atomic<std::uint64_t> heard_ns_{0};
    std::mutex mutex_;
    std::unique_ptr<WorkerSession> session_;  // Guarded by mutex_.
};

void add_worker_routes(httplib::Server& server, Worker& worker) {
    server.Post(std::string(kWorkerRoutePrefix) + "/([a-z_]{1,20})",
                [&worker](const httplib::Request& request, httplib::Response& response) {
                    const auto body = worker.handle(request.matches[1], request);
                    if (body) return response.set_content(*body, "application/octet-stream");
                    response.status = body.error().code == Errc::kBusy ? 409 : 400;
                    response.set_content(body.error().message, "text/plain");
                });
}

}  // namespace

Status serve_worker(const Driver& driver, const WorkerOptions& options) {
    const auto address = parse_worker_address(options.listen);
    if (!address) return address.error();
    Worker worker(driver, options);
    WorkerKey key(options.token);
    httplib::SSLServer server([&key](SSL_CTX& context) {
        key.secure_server(&context);
        return true;
    });
    server.set_tcp_nodelay(true);
    server.set_keep_alive_max_count(100'000);
    server.set_payload_max_length(kMaxPayloadFileBytes);
    // The library's default, SO_REUSEPORT, would let two workers share a port by mistake.
    server.set_socket_options([](int socket) {
        const int on = 1;
        ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    });
    add_worker_routes(server, worker);
    int port = address->port;
    if (port == 0) {
        port = server.bind_to_any_port(address->host);
    } else if (!server.bind_to_port(address->host, port)) {
        port = -1;
    }
    if (port < 0) {
        return Error{Errc::kIo, fmt::format("cannot listen on {}; the port may be in use, or the "
                                            "address may not belong to this machine",
                                            options.listen)};
    }
    options.log(fmt::format("worker listening on {}:{}", address->host, port));
    const std::jthread watchdog([&](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
            kernel_clock().wait_until(kernel_clock().monotonic_ns() + kWatchdogNs);
            worker.end_abandoned_session();
        }
    });
    server.listen_after_bind();
    return Error{Errc::kIo, fmt::format("cannot accept connections on {}", options.listen)};
}

}  // namespace walrus::harness
