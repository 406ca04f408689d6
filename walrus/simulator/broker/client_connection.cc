#include "walrus/simulator/broker/client_connection.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kClientLatencyMs = 1;
constexpr std::uint64_t kReconnectBackoffMs = 60;

// Calls `close` if the broker is fenced while the request is still `pending`.
void close_when_fenced(SimContext& context, const BrokerHost& host,
                       const std::shared_ptr<std::function<void(bool)>>& pending,
                       const std::function<void()>& close) {
    constexpr std::uint64_t kFencePollMs = 100;
    context.after_ms(kFencePollMs, [&context, &host, pending, close] {
        if (!*pending) return;
        if (host.is_running() && !host.serves_clients()) return close();
        close_when_fenced(context, host, pending, close);
    });
}

}  // namespace

bool ClientConnection::should_retry(ErrorCode error) {
    if (error == ErrorCode::kCoordinatorLoadInProgress ||
        error == ErrorCode::kConcurrentTransactions)
        return true;
    if (error != ErrorCode::kNotCoordinator && error != ErrorCode::kCoordinatorNotAvailable &&
        error != ErrorCode::kRequestTimedOut)
        return false;
    disconnect();
    return true;
}

void ClientConnection::send(Serve serve, std::function<void(bool)> done, std::uint64_t timeout_ms) {
    SimContext& context = cluster_.context();
    const auto pending = std::make_shared<std::function<void(bool)>>(std::move(done));
    const auto finish = [this, pending](bool has_response) {
        if (!*pending) return;
        if (!has_response) disconnect();
        std::exchange(*pending, nullptr)(has_response);
    };
    if (broker_ == cluster::kNobody) discover();
    if (broker_ == cluster::kNobody || !cluster_.host(broker_).serves_clients())
        return context.after_ms(kReconnectBackoffMs, [finish] { finish(false); });
    context.after_ms(timeout_ms, [finish] { finish(false); });
    if (loses_message()) return;

    BrokerHost& host = cluster_.host(broker_);
    const std::uint64_t incarnation = host.incarnation();
    close_when_fenced(context, host, pending, [finish] { finish(false); });
    auto respond = [this, &host, incarnation, finish] {
        // A process that ends closes its connections instead of responding.
        const bool is_connected = host.incarnation() == incarnation;
        if (is_connected && loses_message()) return;
        cluster_.context().after_ms(kClientLatencyMs,
                                    [finish, is_connected] { finish(is_connected); });
    };
    context.after_ms(kClientLatencyMs, [&host, incarnation, finish, serve = std::move(serve),
                                        respond = std::move(respond)] {
        if (host.incarnation() != incarnation) return finish(false);
        host.loop().post([&host, serve, respond] { serve(host, respond); });
    });
}

void ClientConnection::discover() {
    BrokerHost& asked = cluster_.random_host();
    if (!asked.serves_clients() || asked.loop().is_paused()) return;
    if (!partition_) {
        broker_ = asked.member().controller();
        return;
    }
    const broker::PartitionView* known =
        asked.broker().find(partition_->topic, partition_->partition);
    const broker::BrokerId leader = known == nullptr ? -1 : known->info().leader;
    if (leader > 0) broker_ = static_cast<NodeId>(leader);
}

bool ClientConnection::loses_message() {
    return cluster_.network().has_bad_weather() && cluster_.context().one_in(20);
}

}  // namespace walrus::broker_sim
