#include "walrus/simulator/broker/operator/admin_client.h"

#include <utility>

#include "walrus/node/admin/admin_documents.h"

namespace walrus::broker_sim {
namespace {

node::AdminPagePtr draw_page(SimContext& context, const node::AdminSource& source) {
    using enum node::ClusterPage;
    switch (context.between(0, 4)) {
        case 0: return node::topics_page(source);
        case 1: return node::groups_page(source);
        case 2: return source.cluster->stop_page({}, std::make_shared<std::atomic<bool>>());
        default:
            return source.cluster->page(
                context.pick(std::array{kCluster, kNodes, kSegments, kMetrics}));
    }
}

}  // namespace

void call_admin(SimContext& context, BrokerHost& host, std::string_view verb,
                node::OperationRequest request, std::function<void(const Status&)> done) {
    request.verb = verb;
    const auto finish =
        [&context, verb, request, id = host.id(),
         pending = std::make_shared<decltype(done)>(std::move(done))](const Status& status) {
            if (!*pending) return;
            context.trace("admin: {} {}{} at broker {}: {}", verb, request.node, request.topic, id,
                          status ? "done" : status.error().to_string());
            if (status) context.count(verb);
            std::exchange(*pending, nullptr)(status);
        };
    const bool is_listening = host.platform().admin() != nullptr;
    context.after_ms(is_listening ? 5'000 : 100, [finish] {
        finish(Error{Errc::kTimeout, "no response"});
    });
    if (!is_listening) return;
    host.loop().post([&context, &host, request, finish] {
        if (host.platform().admin() == nullptr) return;
        host.platform().admin()->cluster->operate(
            request, [&context, &host, finish](const Result<std::string>& result) {
                if (host.is_running())
                    context.after_ms(
                        1, [finish, result] { finish(result ? Status() : result.error()); });
            });
    });
}

void read_admin_page(SimContext& context, BrokerHost& host) {
    if (!host.is_running()) return;
    host.loop().post([&context, &host] {
        if (host.platform().admin() == nullptr) return;
        const node::AdminPagePtr page = draw_page(context, *host.platform().admin());
        while (page->gather()) continue;
        const net::Loop::Scope other_thread(&host.platform().worker_loop());
        if (page->write()) context.count("admin pages");
    });
}

}  // namespace walrus::broker_sim
