// ProbedBroker: a wrapper between the request handlers and the real broker.
//
// It forwards every call and records what the handlers asked for.  On demand, it injects the errors
// and timings that the real broker cannot be made to give.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/broker/text/record_service.h"

namespace walrus::node {

struct PartitionProbe {
    // Delivers the held results in order.
    void release() {
        for (const auto& deliver : std::exchange(held, {})) deliver();
    }

    // --- injected ---
    Status append_error;        // While it is set, no batch reaches the partition.
    bool hold_appends = false;  // These two delay the partition's results until release().
    bool hold_fetches = false;
    std::optional<broker::BrokerId> leader;  // It replaces the leader in PartitionView::info().

    // --- recorded ---
    std::vector<std::function<void()>> held;
    std::vector<std::uint64_t> fetched;   // The first offset of each read.
    std::weak_ptr<const void> last_read;  // It expires when the handler releases those buffers.
    std::size_t watches = 0;
    broker::Acks last_acks = broker::Acks::kAll;
};

class ProbedBroker final : public broker::Broker, public broker::RecordService {
public:
    // Must be called first.  `main_loop` is the loop of `real`.
    void wrap(broker::Broker& real, broker::RecordService& records, net::Loop& main_loop);
    bool is_wrapping() const { return real_ != nullptr; }

    // The probe lives as long as this wrapper, even if the partition does not exist.
    PartitionProbe& probe(std::string_view topic, std::int32_t partition) {
        return probes_[{std::string(topic), partition}];
    }
    // Returns the unwrapped LoopBroker of a loop of the Server's Kafka service.
    broker::LoopBroker& on_loop(std::uint32_t index) { return *loop_brokers_.at(index); }

    // --- injected ---
    Status create_error;
    Status record_error;  // It fails PUT and GET.
    std::optional<broker::BrokerId> controller;
    broker::Notebook* notes = nullptr;

    // --- recorded ---
    mutable std::size_t describe_calls = 0;
    broker::TopicChange last_change;

    std::unique_ptr<broker::LoopBroker> attach(const std::vector<net::Loop*>& loops,
                                               std::uint32_t index) override;
    broker::ClusterDescription cluster() const override;
    Result<broker::TopicDescription> describe(std::string_view topic) const override;
    broker::PartitionView* find(std::string_view topic, std::int32_t partition) const override;
    void create_topic(broker::TopicSpec spec, bool validate_only,
                      broker::StatusCallback done) override;
    void change_topic(std::string_view topic, broker::TopicChange change,
                      broker::StatusCallback done) override;
    broker::Notebook* notebook() override { return notes != nullptr ? notes : real_->notebook(); }
    void put(std::string_view topic, Bytes value, broker::StatusCallback done) override;
    void get(std::string_view topic, broker::RecordCallback done) override;

    // --- only forwarded ---
    void describe_quorum(std::function<void(const broker::ClusterDescription&)> done) override {
        done(cluster());
    }
    void confirm_leaders(std::set<broker::BrokerId> leaders,
                         std::function<void(bool)> done) override {
        real_->confirm_leaders(std::move(leaders), std::move(done));
    }
    void open_end_reader(std::function<void(std::shared_ptr<broker::EndReader>)> done) override {
        real_->open_end_reader(std::move(done));
    }
    std::vector<std::string> topic_names() const override { return real_->topic_names(); }
    broker::TopicUuid topic_uuid(std::string_view topic) const override {
        return real_->topic_uuid(topic);
    }
    const std::string* topic_name(const broker::TopicUuid& uuid) const override {
        return real_->topic_name(uuid);
    }
    Result<broker::TopicSpec> resolve_new_topic(const broker::TopicSpec& spec) const override {
        return real_->resolve_new_topic(spec);
    }
    void delete_topic(std::string_view topic, broker::StatusCallback done) override {
        real_->delete_topic(topic, std::move(done));
    }
    broker::WaitingRoom& room() override { return real_->room(); }
    std::string config_warning(const std::vector<broker::ConfigEntry>& configs) const override {
        return real_->config_warning(configs);
    }
    broker::BrokerCounters counters() const override { return real_->counters(); }
    std::vector<broker::BrokerCounters> shard_counters() const override {
        return real_->shard_counters();
    }
    void new_producer_id(std::function<void(Result<std::int64_t>)> done) override {
        real_->new_producer_id(std::move(done));
    }
    broker::TransactionCoordinator* transactions() override { return real_->transactions(); }
    broker::GroupRouter& group_router() override { return real_->group_router(); }
    broker::ShareGroups* share_groups() override { return real_->share_groups(); }
    void assign(const broker::TopicPartition& place, std::vector<broker::BrokerId> nodes,
                broker::StatusCallback done) override {
        real_->assign(place, std::move(nodes), std::move(done));
    }
    void elect_preferred(const broker::TopicPartition& place,
                         broker::StatusCallback done) override {
        real_->elect_preferred(place, std::move(done));
    }
    broker::ReplicaDirectory directory_of(std::string_view topic,
                                          std::int32_t partition) const override {
        return real_->directory_of(topic, partition);
    }
    std::vector<std::uint32_t> offline_directories() const override {
        return real_->offline_directories();
    }
    void move_to_directory(const broker::TopicPartition& place, std::uint32_t directory,
                           broker::StatusCallback done) override {
        real_->move_to_directory(place, directory, std::move(done));
    }

private:
    class ProbedLoopBroker;

    broker::Broker* real_ = nullptr;
    broker::RecordService* records_ = nullptr;
    net::Loop* main_loop_ = nullptr;
    std::map<std::uint32_t, broker::LoopBroker*> loop_brokers_;
    std::map<std::pair<std::string, std::int32_t>, PartitionProbe> probes_;
    std::map<std::uint64_t, PartitionProbe*> routed_;  // By PartitionRoute::id.
    mutable std::vector<std::unique_ptr<broker::PartitionView>> views_;
};

}  // namespace walrus::node
