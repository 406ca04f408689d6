// ClusterBroker: the Broker of a node of a cluster, over a member::ClusterMember.
//
//   Kafka's clients -> Broker, Partition: this node's partitions if it leads them, else kNotLeader
//   text clients    -> RecordService: any topic, sent on to the node that leads it
//   groups          -> OffsetStore: entries of the coordinator logs
//
// A partition is a topic of the cluster (topic_names.h), its epochs are the numbers of its
// segments. What topics' configs mean here: cluster_configs.h.
//
//   auto member = ClusterMember::open(member_options, loop, transport);
//   auto broker = ClusterBroker::open(options, loop, **member);
//   ...
//   (*broker)->close();       everything that waits is answered
//   member->close();          then the member goes, then the broker
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/lookup_cache.h"
#include "walrus/broker/broker_options.h"
#include "walrus/broker/call_router.h"
#include "walrus/broker/cluster_notebook.h"
#include "walrus/broker/core.h"
#include "walrus/broker/groups/logs/group_router.h"
#include "walrus/broker/groups/offsets.h"
#include "walrus/broker/leader_probe.h"
#include "walrus/broker/partition/partition_trim.h"
#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/proposer.h"
#include "walrus/broker/shards/partition_directory.h"
#include "walrus/broker/text/records.h"
#include "walrus/broker/topics/reassignments.h"
#include "walrus/broker/topics/topic_uuids.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {

struct CoordinatorHooks;
class ShardBroker;
class TopicAdmin;

// Returns the topic defaults and limits of `options`.  kInvalidArgument: a default is invalid.
Result<ClusterConfigs> configs_of(const ClusterBrokerOptions& options);

// Used on the event loop, which must outlive the broker.
class ClusterBroker final : public Broker, public RecordService, private member::MemberWatcher {
public:
    // Starts serving, and becomes the watcher and the call handler of `member`.  The member must
    // live until close(), and for as long as the broker is asked anything.  Fails with
    // kInvalidArgument if a topic default in `options` is invalid.
    static Result<std::unique_ptr<ClusterBroker>> open(ClusterBrokerOptions options,
                                                       net::Loop& loop,
                                                       member::ClusterMember& member);
    ~ClusterBroker() override;

    // Fails all pending and later calls with kClosed.  Does not close the member.
    void close();

    OffsetStore& offsets() { return offsets_; }
    // Returns null without an object store.
    RemoteStorage* remote_storage() { return remote_storage_.get(); }
    // Sets the function that serves a TrafficCall, because only the listeners know their clients.
    void set_traffic_handler(CallRouter::TrafficHandler handler) {
        calls_.set_traffic_handler(std::move(handler));
    }

    // --- Broker ---
    std::unique_ptr<LoopBroker> attach(const std::vector<net::Loop*>& loops,
                                       std::uint32_t index) override;
    ClusterDescription cluster() const override;
    void describe_quorum(std::function<void(const ClusterDescription&)> done) override;
    void confirm_leaders(std::set<BrokerId> leaders, std::function<void(bool)> done) override {
        leader_probe_.confirm(std::move(leaders), std::move(done));
    }
    void open_end_reader(std::function<void(std::shared_ptr<EndReader>)> done) override;
    std::vector<std::string> topic_names() const override;
    Result<TopicDescription> describe(std::string_view topic) const override;
    PartitionView* find(std::string_view topic, std::int32_t partition) const override;
    TopicUuid topic_uuid(std::string_view topic) const override;
    const std::string* topic_name(const TopicUuid& uuid) const override;
    void create_topic(TopicSpec spec, bool validate_only, StatusCallback done) override;
    Result<TopicSpec> resolve_new_topic(const TopicSpec& spec) const override;
    void delete_topic(std::string_view topic, StatusCallback done) override;
    std::string config_warning(const std::vector<ConfigEntry>& configs) const override {
        return core_.configs.warning(configs);
    }
    void change_topic(std::string_view topic, TopicChange asked, StatusCallback done) override;
    WaitingRoom& room() override { return core_.room; }
    BrokerCounters counters() const override;
    std::vector<BrokerCounters> shard_counters() const override;
    void new_producer_id(std::function<void(Result<std::int64_t>)> done) override;
    TransactionCoordinator* transactions() override { return &transactions_; }
    GroupRouter& group_router() override { return group_router_; }
    Notebook* notebook() override { return &notebook_; }
    ShareGroups* share_groups() override { return share_groups_.get(); }
    void assign(const TopicPartition& place, std::vector<BrokerId> nodes,
                StatusCallback done) override;
    void elect_preferred(const TopicPartition& place, StatusCallback done) override;
    ReplicaDirectory directory_of(std::string_view topic, std::int32_t partition) const override;
    std::vector<std::uint32_t> offline_directories() const override;
    void move_to_directory(const TopicPartition& place, std::uint32_t directory,
                           StatusCallback done) override;

    // --- RecordService ---
    void put(std::string_view topic, Bytes value, StatusCallback done) override {
        records_.put(topic, value, std::move(done));
    }
    void get(std::string_view topic, RecordCallback done) override {
        records_.get(topic, std::move(done));
    }

private:
    ClusterBroker(ClusterBrokerOptions options, net::Loop& loop, member::ClusterMember& member,
                  ClusterConfigs configs);
    void start();

    // --- MemberWatcher ---
    void topic_changed(cluster::TopicId topic) override;
    void state_replaced() override;
    void readable(const cluster::SegmentKey& key) override;
    void controller_changed() override;
    void metadata_applied() override;
    void space_is_gone() override;
    void failed(const Error& error) override;

    struct Partitions {
        std::vector<ClusterPartitionView*> by_index;  // Null: there is none.
        std::size_t present = 0;  // The number of partitions before the first gap.
        std::size_t count = 0;    // The number that clients see.

        void put(std::size_t index, ClusterPartitionView* partition);
    };
    CoordinatorHooks coordinator_hooks();
    // Notices the handover to the coordinator logs, and lets the move continue.
    void follow_group_logs();
    // Forgets the members of the groups of a coordinator log, or of kAllLogs.
    void forget_members(std::uint32_t log);
    bool went_lately(cluster::NodeId node) const;
    // Updates down_since_ms_, now and periodically.
    void time_down_brokers();
    std::string cluster_id() const;
    TopicUuids uuids() const;  // Of a topic's partition 0.

    ShardBroker& main_shard() const;
    // Returns null if there is no such partition.
    ClusterPartitionView* find_partition(cluster::TopicId id) const;
    void add_partition(const cluster::Topic& topic);
    void remove_partition(cluster::TopicId id);
    // Updates the number of partitions that clients see of the topic.
    void publish_partitions(std::string_view name);

    MainCore core_;
    Proposer proposer_;
    TransactionCoordinator transactions_{core_};
    ClusterOffsets offsets_;
    TrimQueue trims_;
    LeaderProbe leader_probe_{core_};
    ReassignmentMonitor reassignments_{core_};
    ClusterNotebook notebook_{core_, proposer_};
    std::vector<std::unique_ptr<ShardClient>> shards_;  // The first is the main shard.
    std::map<cluster::TopicId, std::shared_ptr<ClusterPartitionView>> partitions_;
    LookupCache<cluster::TopicId, std::shared_ptr<ClusterPartitionView>> recent_partitions_;
    PartitionDirectory directory_;
    std::map<std::string, Partitions, std::less<>> topics_;  // Also such as do not exist yet.
    ClusterRecords records_;
    CallRouter calls_{core_, records_, [this](cluster::TopicId id) { return find_partition(id); }};
    std::unique_ptr<CoordinatorRuntime> coordinators_;
    std::unique_ptr<LoggedTransactions> logged_transactions_;
    std::unique_ptr<LogOffsets> log_offsets_;
    std::unique_ptr<GroupMover> group_mover_;
    std::unique_ptr<ReadFloors> read_floors_;
    GroupRouter group_router_{core_};
    std::unique_ptr<ShareStateClient> share_states_;
    std::unique_ptr<RemoteStorage> remote_storage_;
    std::unique_ptr<ShareGroups> share_groups_;
    // Nodes that are down, and when that was seen first.
    std::map<cluster::NodeId, std::uint64_t> down_since_ms_;
    std::unique_ptr<TopicAdmin> topic_admin_;
};

}  // namespace walrus::broker
