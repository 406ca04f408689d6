#include "walrus/simulator/broker/expiry_workload.h"

#include <algorithm>
#include <utility>

#include "walrus/node/kafka/service.h"
#include "walrus/simulator/broker/checkers/expiry_checker.h"
#include "walrus/simulator/broker/group_member.h"
#include "walrus/simulator/broker/partition_writer.h"

namespace walrus::broker_sim {

// Uses one object at random intervals until it is stopped.
class ExpiryWorkload::Client {
public:
    virtual ~Client() = default;

    ExpiryChecker& checker() { return checker_; }
    void stop() { is_stopped_ = true; }

protected:
    Client(BrokerCluster& cluster, std::string name, std::string_view event)
        : cluster_(cluster),
          coordinator_(cluster),
          checker_(cluster.context(), std::move(name), event, [this] { return exists(); }) {
        use_after(context().between(0, 1'000));
    }

    // Sends the requests of one use, and then calls use_after() or pause().
    virtual void use() = 0;
    // See ExpiryChecker::Probe.
    virtual std::optional<bool> exists() = 0;

    void use_after(std::uint64_t delay_ms) {
        context().after_ms(delay_ms, [this] {
            if (!is_stopped_) use();
        });
    }
    // Half of the pauses end near the moment of the expiry, so that the next use races with it.
    void pause() {
        use_after(context().one_in(2) ? context().between(kRetentionMs - 300, kRetentionMs + 700)
                                      : context().between(0, 2 * kRetentionMs));
    }
    // Returns true if a request to the coordinator has succeeded.  Otherwise schedules a retry.
    bool has_succeeded(ErrorCode error) {
        if (error == ErrorCode::kNone) return true;
        coordinator_.disconnect();
        use_after(100);
        return false;
    }
    // Returns the current controller if it is ready for requests.
    BrokerHost* ready_controller() {
        BrokerHost* const host = cluster_.controller();
        return host != nullptr && host->groups().controller_refusal() == ErrorCode::kNone ? host
                                                                                          : nullptr;
    }

    BrokerCluster& cluster() { return cluster_; }
    SimContext& context() { return cluster_.context(); }
    ClientConnection& coordinator() { return coordinator_; }

private:
    BrokerCluster& cluster_;
    ClientConnection coordinator_;
    ExpiryChecker checker_;
    bool is_stopped_ = false;
};

namespace {

constexpr const char* kExpiryTopic = "sessions";

// Commits an offset without being a member of its group.
class StandaloneCommitter : public ExpiryWorkload::Client {
public:
    StandaloneCommitter(BrokerCluster& cluster, const std::string& group)
        : Client(cluster, fmt::format("the offset of group '{}'", group), "offsets expired"),
          who_{.group = group} {}

protected:
    void use() override {
        commit([this] { pause(); });
    }

    void commit(const std::function<void()>& on_success) {
        coordinator().send(
            commit_request(cluster(), who_.group, kExpiryTopic, 1), {},
            [this, on_success, sent_ms = context().now_ms()](ErrorCode error, const auto&) {
                if (!has_succeeded(error)) return;
                checker().on_stored(sent_ms + kRetentionMs);
                on_success();
            });
    }

    broker::MemberIdentity& who() { return who_; }

private:
    std::optional<bool> exists() override {
        BrokerHost* const host = cluster().coordinator(who_.group);
        if (host == nullptr) return std::nullopt;
        return host->broker().offsets().committed(who_.group, kExpiryTopic, 0).has_value();
    }

    broker::MemberIdentity who_;
};

// Commits once, and then stays in its KIP-848 group without committing again.
class QuietMember final : public StandaloneCommitter {
public:
    using StandaloneCommitter::StandaloneCommitter;

private:
    void use() override {
        if (!who().member_id.empty()) return heartbeat();
        commit([this] {
            who().member_id = "quiet";
            who().generation = broker::ConsumerHeartbeat::kJoins;
            heartbeat();
        });
    }

    void heartbeat() {
        wire::ConsumerGroupHeartbeatRequest beat{who().group, who().member_id, who().generation};
        beat.rebalance_timeout_ms = 300'000;
        beat.topics.emplace(1, kExpiryTopic);
        beat.owned.emplace();
        coordinator().send(
            beat, {},
            [this, term = cluster().coordinator_term(who().group), sent_ms = context().now_ms()](
                ErrorCode error, const auto& response) {
                if (error == ErrorCode::kUnknownMemberId || error == ErrorCode::kFencedMemberEpoch)
                    who().generation = broker::ConsumerHeartbeat::kJoins;
                if (!has_succeeded(error)) return;
                who().generation = response.member_epoch;
                if (coordinator().has_reached_coordinator(term))
                    checker().on_used(sent_ms + kSessionTimeoutMs);
                use_after(400);
            });
    }
};

// Initializes its transactional id, and sometimes abandons a transaction that outlasts the
// retention.
class IdleTransactor final : public ExpiryWorkload::Client {
public:
    IdleTransactor(BrokerCluster& cluster, const std::string& name)
        : Client(cluster, fmt::format("transactional id '{}'", name), "transactional ids expired"),
          name_(name) {}

private:
    static constexpr std::int64_t kTimeoutMs = kRetentionMs + 1'500;

    void use() override {
        const std::uint64_t sent_ms = context().now_ms();
        checker().on_released(sent_ms + kRetentionMs);  // It aborts an open transaction.
        coordinator().send(wire::InitProducerIdRequest{name_, kTimeoutMs}, {},
                           [this, sent_ms](ErrorCode error, const auto& response) {
                               if (!has_succeeded(error)) return;
                               checker().on_stored(sent_ms + kRetentionMs);
                               context().one_in(2) ? begin_transaction(response) : pause();
                           });
    }

    void begin_transaction(const wire::InitProducerIdResponse& who) {
        coordinator().send(
            wire::AddPartitionsToTxnRequest{
                {name_, who.producer_id, who.producer_epoch, false, {{kExpiryTopic, {0}}}}},
            {.max_version = 3}, [this, sent_ms = context().now_ms()](ErrorCode error, const auto&) {
                if (!has_succeeded(error)) return;
                // The timeout and the retention may each be measured across a change of clocks.
                checker().on_stored(sent_ms + kTimeoutMs + kRetentionMs - kMaxClockSkewMs);
                use_after(context().between(kRetentionMs, 3 * kRetentionMs));
            });
    }

    std::optional<bool> exists() override {
        BrokerHost* const host = cluster().coordinator(name_);
        if (host == nullptr) return std::nullopt;
        return host->broker().transactions()->describe(name_).has_value();
    }

    const std::string name_;
};

// Writes one batch at a time as an idempotent producer.
class IdleProducer final : public ExpiryWorkload::Client {
public:
    IdleProducer(BrokerCluster& cluster, const std::string& name)
        : Client(cluster, fmt::format("the producer id of '{}'", name), "producer ids expired"),
          writer_(cluster, {kExpiryTopic, 0}) {}

private:
    void use() override {
        if (id_ < 0)
            return init_producer_id(context(), coordinator(), [this](std::int64_t id) {
                id_ = id;
                writer_.set_producer(id, 0);
                use_after(0);
            });
        writer_.write({{}}, [this, sent_ms = context().now_ms()](const auto& result) {
            if (!result.is_acknowledged())
                context().fail("batch-rejected", "a batch with {} got {}", checker().name(),
                               wire::error_name(result.error));
            checker().on_stored(sent_ms + kRetentionMs);
            pause();
        });
    }

    // A leader that is behind the controller may not know the producer's latest batch.
    std::optional<bool> exists() override {
        BrokerHost* const controller = ready_controller();
        if (controller == nullptr || !writer_.is_idle()) return std::nullopt;
        const broker::PartitionInfo info = controller->broker().find(kExpiryTopic, 0)->info();
        if (info.leader < 0) return std::nullopt;
        BrokerHost& leader = cluster().host(static_cast<NodeId>(info.leader));
        const member::PartitionHost* const shard = leader.shard_of(kExpiryTopic);
        const cluster::Topic* const partition =
            shard == nullptr ? nullptr : shard->state().find_topic(kExpiryTopic);
        if (partition == nullptr || std::cmp_not_equal(partition->last().number, info.leader_epoch))
            return std::nullopt;
        const cluster::ProducerTable* const table = shard->producers(partition->id);
        if (table == nullptr) return std::nullopt;
        return table->producers().contains(static_cast<cluster::ProducerId>(id_));
    }

    PartitionWriter writer_;
    std::int64_t id_ = -1;
};

}  // namespace

void ExpiryWorkload::configure(BrokerSettings& settings) {
    settings.config.transactional_id_expiration_ms = kRetentionMs;
    settings.config.producer_id_expiration_ms = kRetentionMs;
    settings.config.offsets_retention_check_interval_ms = 300;
    settings.machine.tuning.kafka = [](node::kafka::KafkaOptions& options) {
        options.groups.offsets_retention_ms = kRetentionMs;
    };
}

ExpiryWorkload::ExpiryWorkload(BrokerCluster& cluster) : context_(cluster.context()) {
    cluster.create_topic({kExpiryTopic, 1, cluster.replicas(), {{"walrus.segment.records", "5"}}});
    shorten_consumer_sessions(cluster, "quiet");
    clients_.push_back(std::make_unique<QuietMember>(cluster, "quiet"));
    for (const char* name : {"first", "second", "third"}) {
        clients_.push_back(std::make_unique<StandaloneCommitter>(cluster, name));
        clients_.push_back(std::make_unique<IdleTransactor>(cluster, name));
        clients_.push_back(std::make_unique<IdleProducer>(cluster, name));
    }
    check_all();
}

ExpiryWorkload::~ExpiryWorkload() = default;

std::string ExpiryWorkload::finish() {
    for (const auto& client : clients_) client->stop();
    for (const auto& client : clients_)
        if (client->checker().check().value_or(true))
            return fmt::format("{} has not expired", client->checker().name());
    return "";
}

void ExpiryWorkload::check_all() {
    for (const auto& client : clients_) client->checker().check();
    context_.after_ms(200, [this] { check_all(); });
}

}  // namespace walrus::broker_sim
