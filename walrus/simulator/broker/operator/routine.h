// Routine: an operator's sequence of requests, which is repeated with new names in each round.
#pragma once

#include <deque>
#include <functional>

#include "walrus/simulator/broker/client_connection.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// A change whose outcome is unknown ends its round, because it could take effect at any later time.
class Routine final : public Workload {
public:
    enum class Next : std::uint8_t { kContinue, kRepeat, kAbandon };
    using Proceed = std::function<void(Next)>;
    // Adds the steps of one round.
    using Plan = std::function<void(Routine&, std::uint64_t round)>;
    template <class Request>
    using Condition = std::function<bool(ErrorCode, const ResponseOf<Request>&)>;

    Routine(BrokerCluster& cluster, Plan plan);

    std::string finish() override;

    BrokerCluster& cluster() { return cluster_; }
    // Returns a connection that lasts until the end of the round.
    template <class... Target>
    ClientConnection& connect(Target... target) {
        return connections_.emplace_back(cluster_, std::move(target)...);
    }
    // `problem` says what is wrong if the step never ends.
    void add(std::string_view problem, std::function<void(const Proceed&)> step);

    // Sends a request once.  Any definite outcome other than `expected` is a violation.
    template <class Request>
    void change(ClientConnection& connection, const Request& request,
                ErrorCode expected = ErrorCode::kNone, SendOptions options = {}) {
        exchange(connection, request, options, "a request has no response",
                 [this, expected](ErrorCode error, const auto&) {
                     return judge(Request::kKey, error, expected);
                 });
    }
    // Repeats a request until its response meets the condition.
    template <class Request>
    void await(ClientConnection& connection, const Request& request, std::string_view problem,
               const Condition<Request>& condition, SendOptions options = {}) {
        exchange(connection, request, options, problem,
                 [&connection, condition](ErrorCode error, const auto& response) {
                     if (!is_retriable(error) && condition(error, response)) return Next::kContinue;
                     connection.disconnect();
                     return Next::kRepeat;
                 });
    }
    // Sends a request once, and ends the round unless it succeeds.
    template <class Request>
    void attempt(ClientConnection& connection, const Request& request, SendOptions options = {}) {
        exchange(connection, request, options, "a request has no response",
                 [](ErrorCode error, const auto&) {
                     return error == ErrorCode::kNone ? Next::kContinue : Next::kAbandon;
                 });
    }
    // Sends a request once, and accepts any well-formed response.
    template <class Request>
    void inspect(ClientConnection& connection, const Request& request) {
        exchange(connection, request, {}, "a request has no response",
                 [](ErrorCode, const auto&) { return Next::kContinue; });
    }

private:
    struct Step {
        std::string_view problem;
        std::function<void(const Proceed&)> run;
    };

    template <class Request>
    void exchange(ClientConnection& connection, const Request& request, SendOptions options,
                  std::string_view problem,
                  const std::function<Next(ErrorCode, const ResponseOf<Request>&)>& decide) {
        add(problem, [=, &connection](const Proceed& proceed) {
            connection.send(request, options, [=](ErrorCode error, const auto& response) {
                proceed(decide(error, response));
            });
        });
    }
    Next judge(wire::ApiKey key, ErrorCode error, ErrorCode expected);
    // Runs the first step, or schedules the next round if there is none.
    void advance();

    BrokerCluster& cluster_;
    SimContext& context_;
    const Plan plan_;
    std::deque<ClientConnection> connections_;
    std::deque<Step> steps_;
    std::uint64_t round_ = 0;
    bool is_stopped_ = false;
};

}  // namespace walrus::broker_sim
