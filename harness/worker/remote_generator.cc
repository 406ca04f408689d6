#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <nlohmann/json.hpp>
#include <thread>
#include <utility>

#include "harness/streams/generator_pool.h"
#include "harness/worker/protocol.h"
#include "harness/worker/stream_json.h"
#include "harness/worker/worker.h"
#include "harness/worker/worker_tls.h"
#include "walrus/http/http_client.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kHeartbeatNs = 2'000'000'000;
constexpr std::uint64_t kRetryOpenNs = 100'000'000;
constexpr int kClockSamples = 20;
constexpr int kShortTimeoutS = 30;
constexpr int kLongTimeoutS = 600;  // For starting and stopping many clients.

// One connection to a worker.  Used by one thread at a time.
class WorkerConnection {
public:
    WorkerConnection(const WorkerAddress& address, const std::string& token)
        : name_(fmt::format("{}:{}", address.host, address.port)),
          url_(address.host.find(':') == std::string::npos
                   ? "https://" + name_
                   : fmt::format("https://[{}]:{}", address.host, address.port)),
          key_(token),
          client_([this](ssl_ctx_st* context) {
              key_.secure_client(context);
              return Status();
          }) {}

    void set_session(const std::string& id) { headers_[kSessionHeader] = id; }

    // Fails with kBusy if the worker has another session.
    Result<std::string> post(const std::string& route, const std::string& body,
                             int timeout_s = kShortTimeoutS) {
        http::HttpFailure failure{};
        const auto response =
            client_.send({.method = "POST",
                          .url = fmt::format("{}{}/{}", url_, kWorkerRoutePrefix, route),
                          .headers = headers_,
                          .body = body,
                          .timeout_ms = static_cast<std::uint32_t>(timeout_s) * 1'000,
                          .has_idle_timeout = true,
                          .avoids_proxy = true},
                         &failure);
        if (failure == http::HttpFailure::kHandshake ||
            failure == http::HttpFailure::kCertificate) {
            return Error{Errc::kIo,
                         fmt::format("the TLS handshake with worker {} failed, because the token "
                                     "is wrong or it is not a worker of this version; use the "
                                     "worker's --token-file",
                                     name_)};
        }
        if (!response) {
            return Error{Errc::kIo, fmt::format("cannot reach worker {} ({}); check that "
                                                "'walrus-harness worker' runs and listens there",
                                                name_, response.error().message)};
        }
        if (response->status == 200) return response->body;
        const std::string reason = response->status == 404
                                       ? "it is not a worker of this version of walrus-harness"
                                       : response->body.substr(0, 1'000);
        return Error{response->status == 409 ? Errc::kBusy : Errc::kIo,
                     fmt::format("worker {}: {}", name_, reason)};
    }

    Status call(const std::string& route, const nlohmann::json& request,
                int timeout_s = kShortTimeoutS) {
        const auto response = post(route, request.dump(), timeout_s);
        return response ? Status() : response.error();
    }

    template <class Reply>
    Result<Reply> ask(const std::string& route, const nlohmann::json& request = nullptr,
                      int timeout_s = kShortTimeoutS) {
        const auto response = post(route, request.dump(), timeout_s);
        if (!response) return response.error();
        try {
            return nlohmann::json::parse(*response).get<Reply>();
        } catch (const nlohmann::json::exception& error) {
            return Error{Errc::kCorruption,
                         fmt::format("worker {}: invalid response: {}", name_, error.what())};
        }
    }

    const std::string& name() const { return name_; }

private:
    const std::string name_;
    const std::string url_;
    http::Fields headers_ = {{"content-type", "application/octet-stream"}};
    WorkerKey key_;
    http::HttpClient client_;
};

class RemoteGenerator final : public LoadGenerator {
public:
    RemoteGenerator(const WorkerAddress& address, const std::string& token, PacedClock& clock)
        : requests_(address, token), heartbeats_(address, token), clock_(clock) {}

    ~RemoteGenerator() override {
        if (!heartbeat_thread_.joinable()) return;
        heartbeat_thread_.request_stop();
        // If this fails, the worker ends the session by itself.
        static_cast<void>(requests_.call("close", nullptr).has_value());
    }

    Status open(const Settings& settings) {
        // The session of an interrupted benchmark lasts until its timeout.
        const std::uint64_t deadline_ns = clock_.monotonic_ns() + 3 * kSessionTimeoutNs / 2;
        auto id = requests_.post("open", nlohmann::json(settings).dump(), kLongTimeoutS);
        while (!id && id.error().code == Errc::kBusy && clock_.monotonic_ns() < deadline_ns) {
            clock_.wait_until(clock_.monotonic_ns() + kRetryOpenNs);
            id = requests_.post("open", nlohmann::json(settings).dump(), kLongTimeoutS);
        }
        if (!id) return id.error();
        requests_.set_session(*id);
        heartbeats_.set_session(*id);
        heartbeat_thread_ = std::jthread([this](const std::stop_token& stop) { keep_alive(stop); });
        return {};
    }

    Status start(const GeneratorPlan& plan, const std::string& payload_file) override {
        // The clock is set while the worker is idle, because load makes the round trips uneven.
        WALRUS_RETURN_IF_ERROR(synchronise_clock());
        if (!payload_file.empty()) {
            const auto sent = requests_.post("payload", payload_file, kLongTimeoutS);
            if (!sent) return sent.error();
        }
        // An older worker would ignore the transactions, so it must not know their route.
        return requests_.call(plan.topics.transactional ? "start_transactional" : "start", plan,
                              kLongTimeoutS);
    }

    Status begin_phase(const StreamPhase& phase) override {
        return requests_.call("begin_phase", phase);
    }
    Result<GeneratorStatus> status(bool throttles) override {
        return requests_.ask<GeneratorStatus>("status", throttles);
    }
    Result<GeneratorPositions> positions() override {
        return requests_.ask<GeneratorPositions>("positions");
    }
    Result<PhaseTally> end_phase() override {
        auto tally = requests_.ask<PhaseTally>("end_phase", nullptr, kLongTimeoutS);
        if (!tally) return tally;
        WALRUS_RETURN_IF_ERROR(synchronise_clock());
        for (ClientCost& client : tally->clients) {
            client.name = "worker " + requests_.name();
            client.is_remote = true;
        }
        return tally;
    }
    Result<GeneratorRecord> finish() override {
        return requests_.ask<GeneratorRecord>("finish", nullptr, kLongTimeoutS);
    }
    std::uint64_t clock_error_ns() const override { return clock_error_ns_; }

private:
    // Estimates the worker's clock from the shortest of several round trips, as NTP does.  The
    // error is at most half of that round trip, plus the drift since the previous estimate.
    Status synchronise_clock() {
        std::uint64_t shortest_ns = ~std::uint64_t{0};
        std::uint64_t ahead_ns = 0;
        for (int sample = 0; sample < kClockSamples; ++sample) {
            const std::uint64_t sent_ns = clock_.monotonic_ns();
            const auto theirs_ns = requests_.ask<std::uint64_t>("clock");
            if (!theirs_ns) return theirs_ns.error();
            const std::uint64_t round_trip_ns = clock_.monotonic_ns() - sent_ns;
            if (round_trip_ns >= shortest_ns) continue;
            shortest_ns = round_trip_ns;
            ahead_ns = *theirs_ns - (sent_ns + round_trip_ns / 2);
        }
        const std::uint64_t change_ns = ahead_ns - std::exchange(ahead_ns_, ahead_ns);
        const std::uint64_t drift_ns =
            clock_error_ns_ == 0 ? 0 : std::min(change_ns, 0 - change_ns);
        clock_error_ns_ = std::max(clock_error_ns_, shortest_ns / 2 + 1 + drift_ns);
        return requests_.call("clock_offset", ahead_ns);
    }

    void keep_alive(const std::stop_token& stop) {
        for (std::uint64_t next_ns = 0; !stop.stop_requested();) {
            const std::uint64_t now_ns = clock_.monotonic_ns();
            if (now_ns >= next_ns) {
                // The other connection reports a worker that is gone.
                static_cast<void>(heartbeats_.call("heartbeat", nullptr).has_value());
                next_ns = now_ns + kHeartbeatNs;
            }
            clock_.wait_until(now_ns + kRetryOpenNs);
        }
    }

    WorkerConnection requests_;
    WorkerConnection heartbeats_;
    PacedClock& clock_;
    std::uint64_t ahead_ns_ = 0;
    std::uint64_t clock_error_ns_ = 0;
    std::jthread heartbeat_thread_;
};

}  // namespace

Result<std::unique_ptr<LoadGenerator>> connect_workers(const std::vector<std::string>& addresses,
                                                       const std::string& token,
                                                       const Settings& settings,
                                                       PacedClock& clock) {
    std::signal(SIGPIPE, SIG_IGN);  // A worker that disconnects must cause an error, not a signal.
    Settings allowed = settings;
    std::erase_if(allowed, [](const auto& setting) { return !is_worker_setting(setting.first); });
    std::vector<std::unique_ptr<LoadGenerator>> generators;
    for (const std::string& text : addresses) {
        const auto address = parse_worker_address(text);
        if (!address) return address.error();
        auto generator = std::make_unique<RemoteGenerator>(*address, token, clock);
        WALRUS_RETURN_IF_ERROR(generator->open(allowed));
        generators.push_back(std::move(generator));
    }
    return make_generator_pool(std::move(generators));
}

}  // namespace walrus::harness
