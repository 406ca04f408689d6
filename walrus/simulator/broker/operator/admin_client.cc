#include "walrus/simulator/broker/operator/admin_client.h"

#include <utility>

#include "walrus/node/admin/listings.h"
#include "walrus/node/admin/partition_metrics.h"

namespace walrus::broker_sim {
namespace {

node::AdminPagePtr draw_page(SimContext& context, const node::AdminSource& source) {
    using enum node::ClusterPage;
    switch (context.between(0, 5)) {
        case 0: return node::topics_page(source);
        case 1: return node::groups_page(source);
        case 2: return source.cluster->stop_page({}, std::make_shared<std::atomic<bool>>());
        case 3: return node::partition_metrics_page(source);
        default:
            return source.cluster->page(
                context.pick(std::array{kCluster, kNodes, kSegments, kMetrics}));
    }
}

struct PageReading {
    SimContext& context;
    BrokerHost& host;
    std::function<void(const Result<std::string>&)> done;
    std::string text = {};

    void finish(const Result<std::string>& result) {
        if (done) std::exchange(done, nullptr)(result);
    }
};

void read_next_part(const std::shared_ptr<PageReading>& reading,
                    const std::shared_ptr<node::AdminPage>& page) {
    BrokerHost& host = reading->host;
    const auto is_wanted = [reading, &host] {
        return reading->done && host.is_running() && host.platform().admin() != nullptr;
    };
    node::gather_part(host.loop(), page, is_wanted, [reading, page, &host] {
        const Result<std::string> part = [&] {
            const net::Loop::Scope other_thread(&host.platform().worker_loop());
            return page->write();
        }();
        reading->text += part.value_or("");
        if (part && page->has_next_part())
            return host.loop().post([reading, page] { read_next_part(reading, page); });
        reading->context.after_ms(0, [reading, part] {
            reading->finish(part ? Result<std::string>(reading->text) : part);
        });
    });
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

void read_admin_page(SimContext& context, BrokerHost& host, MakePage make,
                     std::function<void(const Result<std::string>&)> done) {
    const auto reading = std::make_shared<PageReading>(PageReading{context, host, std::move(done)});
    const bool is_listening = host.is_running() && host.platform().admin() != nullptr;
    context.after_ms(is_listening ? 5'000 : 20, [reading] {
        reading->finish(Error{Errc::kTimeout, "no response"});
    });
    if (!is_listening) return;
    host.loop().post([reading, make = std::move(make)] {
        if (const node::AdminSource* const source = reading->host.platform().admin())
            read_next_part(reading, make(*source));
    });
}

void read_any_admin_page(SimContext& context, BrokerHost& host) {
    read_admin_page(
        context, host, [&context](const auto& source) { return draw_page(context, source); },
        [&context](const Result<std::string>& page) {
            if (page) context.count("admin pages");
        });
}

}  // namespace walrus::broker_sim
