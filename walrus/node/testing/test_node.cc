#include "walrus/node/testing/test_node.h"

#include <algorithm>
#include <numeric>

#include "walrus/base/assert.h"
#include "walrus/node/admin/admin_server.h"
#include "walrus/node/memory/memory_manager.h"

namespace walrus::node {
namespace {

// The broker's own work is not counted.  A write or a read takes fewer iterations than this.
constexpr int kQuietIterations = 16;

broker_sim::BrokerHost& start_first(broker_sim::BrokerCluster& brokers) {
    WALRUS_ASSERT(brokers.form());
    return brokers.host(1);
}

}  // namespace

void CountingLoop::post(std::function<void()> work) {
    ++posted_;
    real_->post(std::move(work));
}

net::TimerId CountingLoop::after_ms(std::uint64_t delay_ms, std::function<void()> work) {
    const auto timer = std::make_shared<net::TimerId>();
    *timer = real_->after_ms(delay_ms, [this, timer, work = std::move(work)] {
        timers_.erase(*timer);
        work();
    });
    timers_.insert(*timer);
    return *timer;
}

void CountingLoop::cancel(net::TimerId timer) {
    timers_.erase(timer);
    real_->cancel(timer);
}

TestNode::TestNode(const TestNodeOptions& options)
    : brokers(simulation, 1, settings_for(options)),
      host(start_first(brokers)),
      guard(*host.platform().admin()->guard),
      offsets(&host.broker().offsets()),
      memory(host.platform().admin()->memory->budget()) {}

TestNode::~TestNode() {
    if (simulation.violation()) fmt::print(stderr, "{}\n", *simulation.violation());
    WALRUS_ASSERT(!simulation.violation());
}

broker_sim::BrokerSettings TestNode::settings_for(const TestNodeOptions& options) {
    broker_sim::BrokerSettings settings;
    if (options.has_large_batches)
        settings.config.ring_size_bytes = settings.config.log_file_bytes = 8 << 20;
    options.config(settings.config);
    Tuning& tuning = settings.machine.tuning;
    tuning.kafka = options.kafka;
    tuning.member = [this](member::MemberOptions& member) {
        if (broker.is_wrapping()) return;
        member.run_elsewhere = [this](std::function<void()> job) {
            brokers.host(1).platform().worker_loop().post(std::move(job));
        };
    };
    tuning.handlers = [this](HandlerParts& parts) {
        if (broker.is_wrapping()) return;
        broker.wrap(*parts.broker, *parts.records, *parts.main_loop);
        loop.wrap(*parts.main_loop);
        parts = {&broker, &broker, &loop};
    };
    return settings;
}

// --- running ---

broker_sim::ProcessLoop& TestNode::event_loop(std::uint32_t number) {
    return number == 0 ? host.loop() : host.platform().further_loops().at(number - 1);
}

void TestNode::iterate(std::uint32_t number) {
    for (broker_sim::ProcessLoop* const each :
         {&event_loop(number), &host.platform().worker_loop()})
        if (!each->is_paused()) each->dispatch([] {});
}

void TestNode::run_loops(const std::vector<std::uint32_t>& numbers) {
    for (int quiet = 0; quiet < kQuietIterations;) {
        const std::size_t posted = loop.posted();
        for (const std::uint32_t number : numbers) iterate(number);
        quiet = loop.posted() == posted ? quiet + 1 : 0;
    }
}

void TestNode::run() {
    std::vector<std::uint32_t> all(host.config().loops);
    std::iota(all.begin(), all.end(), 0U);
    run_loops(all);
    while (simulation.schedule().run_next(simulation.schedule().now_ns())) run_loops(all);
}

void TestNode::advance_ms(std::uint64_t duration_ms) {
    run();
    const std::uint64_t until_ns = (simulation.now_ms() + duration_ms) * testing::kMsNs;
    while (simulation.schedule().run_next(until_ns)) continue;
    run();
}

void TestNode::skip_ms(std::uint64_t duration_ms) {
    run();
    host.set_paused(true);
    advance_ms(duration_ms);
    host.set_paused(false);
    run();
}

bool TestNode::run_until(const std::function<bool()>& done, std::uint64_t timeout_ms) {
    const std::uint64_t start_ms = simulation.now_ms();
    run();
    while (!done()) {
        const std::uint64_t waited_ms = simulation.now_ms() - start_ms;
        if (waited_ms >= timeout_ms) return false;
        advance_ms(1 + waited_ms / 16);
    }
    return true;
}

// --- the cluster ---

broker_sim::BrokerHost& TestNode::add_broker() {
    broker_sim::BrokerHost& added = brokers.add_host();
    WALRUS_ASSERT(added.start().has_value());
    advance_ms(1);
    WALRUS_ASSERT(run_until([this] { return brokers.is_healthy(); }));
    return added;
}

// --- topics ---

void TestNode::await(const std::function<void(const broker::StatusCallback&)>& start) {
    std::optional<Status> result;
    start([&](const Status& status) { result = status; });
    WALRUS_ASSERT(run_until([&] { return result.has_value(); }));
    if (!*result) fmt::print(stderr, "{}\n", result->error().to_string());
    WALRUS_ASSERT(result->has_value());
}

void TestNode::create(const std::string& topic, std::uint32_t partitions) {
    await([&](const auto& done) {
        broker.create_topic({.name = topic, .partitions = partitions}, false, done);
    });
}

void TestNode::delete_topic(const std::string& topic) {
    await([&](const auto& done) { broker.delete_topic(topic, done); });
}

std::string TestNode::topic_config(const std::string& topic, std::string_view name) const {
    const std::vector<broker::ConfigEntry> configs = broker.describe(topic).value().spec.configs;
    const auto found = std::ranges::find(configs, name, &broker::ConfigEntry::name);
    WALRUS_ASSERT(found != configs.end());
    return found->value;
}

std::uint32_t TestNode::loop_of(const std::string& topic, std::int32_t partition) {
    return broker.on_loop(0).route(topic, partition).value().loop;
}

void TestNode::append_to(const std::string& topic, std::int32_t partition,
                         const std::string& batch) {
    const broker::PartitionRoute route = broker.on_loop(0).route(topic, partition).value();
    bool is_appended = false;
    const auto on_appended = [](void* flag, const broker::AppendResult& result) {
        WALRUS_ASSERT(result.outcome == broker::AppendOutcome::kAppended);
        *static_cast<bool*>(flag) = true;
    };
    broker::Partition* const found = broker.on_loop(route.loop).find(route);
    found->append(as_bytes(batch), broker::Acks::kAll, {on_appended, &is_appended});
    for (int i = 0; i < kQuietIterations && !is_appended; ++i) iterate(route.loop);
    WALRUS_ASSERT(is_appended || run_until([&] { return is_appended; }));
}

std::int32_t TestNode::leader_epoch(const std::string& topic) const {
    return broker.find(topic, 0)->info().client_epoch;
}

void TestNode::move_leader(const std::string& topic, broker::BrokerId leader) {
    if (brokers.size() == 1) add_broker();
    const broker::PartitionView& partition = *broker.find(topic, 0);
    await([&](const auto& done) {
        broker.assign({topic, 0}, {leader, leader == 1 ? 2 : 1}, done);
    });
    WALRUS_ASSERT(run_until([&] { return !partition.assignment().is_moving; }));
    broker.elect_preferred({topic, 0}, [](const Status&) {});
    WALRUS_ASSERT(run_until([&] { return partition.info().leader == leader; }));
}

std::int32_t TestNode::raise_leader_epoch(const std::string& topic) {
    move_leader(topic, 2);
    move_leader(topic, 1);
    return leader_epoch(topic);
}

}  // namespace walrus::node
