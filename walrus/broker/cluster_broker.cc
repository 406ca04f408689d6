#include "walrus/broker/cluster_broker.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/logs/group_mover.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/groups/logs/read_floors.h"
#include "walrus/broker/groups/offsets_feed.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/partition/end_reader.h"
#include "walrus/broker/remote/remote_storage.h"
#include "walrus/broker/shards/cluster_loop_broker.h"
#include "walrus/broker/shards/shard_client.h"
#include "walrus/broker/share/share_groups.h"
#include "walrus/broker/share/state_client.h"
#include "walrus/broker/share/state_service.h"
#include "walrus/broker/topics/topic_admin.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/broker/transactions/logs/logged_transactions.h"
#include "walrus/broker/transactions/logs/transaction_entries.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/racks.h"
#include "walrus/cluster/metadata/share_state.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/records/batch_check.h"
#include "walrus/records/record_batch.h"

namespace walrus::broker {

namespace {

// Of a node that is down.
constexpr std::uint64_t kListedDownMs = 5'000;

std::string hex(std::uint64_t value) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string text(16, '0');
    for (std::size_t i = text.size(); i-- > 0; value >>= 4) text[i] = kDigits[value & 15];
    return text;
}

// "host:port" or "[::1]:port"; a port that cannot be read is 0.
std::vector<BrokerId> broker_ids(const std::vector<cluster::NodeId>& nodes) {
    std::vector<BrokerId> ids;
    for (const cluster::NodeId node : nodes) ids.push_back(static_cast<BrokerId>(node));
    return ids;
}

}  // namespace

std::int64_t latest_ms(std::string_view batch) {
    const auto view = records::RecordBatchView::parse(as_bytes(batch));
    return view ? view->max_timestamp() : std::numeric_limits<std::int64_t>::max();
}

cluster::ProducerStamp stamp_of(std::string_view batch) {
    const auto view = records::RecordBatchView::parse(as_bytes(batch));
    return view ? records::stamp_of(*view) : cluster::ProducerStamp();
}

Result<ClusterConfigs> configs_of(const ClusterBrokerOptions& options) {
    return ClusterConfigs::make({options.max_batch_bytes, options.most_batch_bytes},
                                options.topic_defaults);
}

Result<std::unique_ptr<ClusterBroker>> ClusterBroker::open(ClusterBrokerOptions options,
                                                           net::Loop& loop,
                                                           member::ClusterMember& member) {
    auto configs = configs_of(options);
    if (!configs) return configs.error();
    std::unique_ptr<ClusterBroker> broker(
        new ClusterBroker(std::move(options), loop, member, *std::move(configs)));
    broker->start();
    return broker;
}

ClusterBroker::ClusterBroker(ClusterBrokerOptions options, net::Loop& loop,
                             member::ClusterMember& member, ClusterConfigs configs)
    : core_{{.options = std::move(options),
             .loop = loop,
             .configs = std::move(configs),
             .member = &member,
             .is_main_shard = true},
            &member},
      proposer_(core_),
      offsets_(core_, transactions_),
      trims_(core_),
      records_(core_, offsets_, [this](cluster::TopicId id) { return find_partition(id); }) {
    core_.trims = &trims_;
    core_.transactions = &transactions_;
    coordinators_ = std::make_unique<CoordinatorRuntime>(core_, coordinator_hooks());
    core_.coordinators = coordinators_.get();
    logged_transactions_ = std::make_unique<LoggedTransactions>(core_);
    core_.logged_transactions = logged_transactions_.get();
    log_offsets_ = std::make_unique<LogOffsets>(core_);
    core_.log_offsets = log_offsets_.get();
    group_mover_ = std::make_unique<GroupMover>(core_);
    core_.group_mover = group_mover_.get();
    read_floors_ = std::make_unique<ReadFloors>(core_);
    core_.read_floors = read_floors_.get();
    share_states_ = std::make_unique<ShareStateClient>(core_);
    core_.share_states = share_states_.get();
    topic_admin_ = std::make_unique<TopicAdmin>(core_, [this] { return topics_.size(); });
    share_groups_ = std::make_unique<ShareGroups>(
        core_, *this, [this](cluster::TopicId id) { return find_partition(id); });
    if (core_.options.remote == nullptr) return;
    remote_storage_ = std::make_unique<RemoteStorage>(
        core_, transactions_, *topic_admin_,
        [this](cluster::TopicId id) { return find_partition(id); },
        [this] { return cluster_id(); });
    core_.remote_storage = remote_storage_.get();
}

ClusterBroker::~ClusterBroker() = default;

CoordinatorHooks ClusterBroker::coordinator_hooks() {
    return {.is_obsolete =
                [this](std::string_view key, std::string_view value) {
                    return key.starts_with(cluster::kShareStateNotes)
                               ? is_obsolete_share_entry(value, core_.state().note(key))
                               : log_offsets_->is_obsolete(key);
                },
            .leadership_changed = [this](std::uint32_t log) { offsets_.leadership_changed(log); },
            .entry_changed =
                [this](std::uint32_t log, std::string_view key, int growth) {
                    log_offsets_->entry_changed(log, key, growth);
                    logged_transactions_->entry_changed(log, key, growth);
                },
            .loaded =
                [this](std::uint32_t log) {
                    if (core_.has_group_logs) share_groups_->coordinator().forget_members(log);
                    if (core_.has_group_logs) logged_transactions_->loaded(log);
                    group_mover_->wake();
                },
            .unloaded =
                [this](std::uint32_t log) {
                    log_offsets_->unloaded(log);
                    logged_transactions_->unloaded(log);
                    if (core_.has_group_logs) forget_members(log);
                }};
}

void ClusterBroker::start() {
    core_.has_group_logs = cluster::has_group_logs(core_.state().data());
    member::ClusterMember& member = *core_.cluster_member;
    member.set_watcher(*this);
    shards_.push_back(std::make_unique<ShardClient>(core_, transactions_));
    for (std::uint32_t number = 1; number <= member.shard_count(); ++number)
        shards_.push_back(std::make_unique<ShardClient>(core_, member.shard_link(number)));
    for (const auto& shard : shards_) core_.shards.push_back(shard.get());
    member.set_call_handler(
        [this](cluster::NodeId, std::string_view request, const CallRouter::Respond& respond) {
            calls_.route(request, respond);
        });
    for (const auto& [id, topic] : core_.state().data().topics) topic_changed(id);
    state_replaced();
    controller_changed();
    time_down_brokers();
    topic_admin_->start();
    share_groups_->metadata_applied();
    if (remote_storage_ != nullptr) remote_storage_->start();
}

void ClusterBroker::close() {
    if (core_.is_closed) return;
    core_.cluster_member->set_call_handler(
        [](cluster::NodeId, std::string_view, const std::function<void(std::string)>&) {});
    core_.is_closed = true;
    if (remote_storage_ != nullptr) remote_storage_->close();
    share_groups_->sessions().close();
    share_states_->close();
    coordinators_->close();
    logged_transactions_->close();
    group_mover_->close();
    transactions_.reset();
    proposer_.close();
    topic_admin_->close();
    records_.close();
    offsets_.close();
    trims_.close();
    leader_probe_.close();
    for (const auto& shard : shards_) shard->close();
}

std::unique_ptr<LoopBroker> ClusterBroker::attach(const std::vector<net::Loop*>& loops,
                                                  std::uint32_t index) {
    return make_loop_broker(core_, directory_, loops, index);
}

ShardBroker& ClusterBroker::main_shard() const {
    return *shards_.front()->broker();
}

ClusterPartitionView* ClusterBroker::find_partition(cluster::TopicId id) const {
    const auto* const found = recent_partitions_.find(partitions_, id, id);
    return found == nullptr ? nullptr : found->get();
}

// --- what the member tells ---

void ClusterBroker::topic_changed(cluster::TopicId id) {
    if (core_.is_closed) return;
    const cluster::Topic* topic = core_.topic(id);
    if (topic != nullptr && cluster::is_coordinator_log(*topic)) {
        coordinators_->log_changed(*topic);
        return share_states_->log_changed(*topic);
    }
    const auto found = partitions_.find(id);
    if (found != partitions_.end()) {
        found->second->changed();
        if (topic == nullptr) remove_partition(id);
        if (topic == nullptr) coordinators_->delete_obsolete_soon();
        main_shard().topic_changed(id);
    } else if (topic != nullptr) {
        add_partition(*topic);
    }
    const bool is_first = topic != nullptr && topic->name.find('/') == std::string::npos;
    if (is_first) publish_partitions(topic->name);
    if (is_first || topic == nullptr) topic_admin_->update(id);
    if (topic != nullptr) reassignments_.update(*topic);
    if (topic != nullptr) transactions_.partition_changed(*topic);
    read_floors_->partition_changed(id);
    records_.topic_changed(id);
    if (topic != nullptr && remote_storage_ != nullptr) remote_storage_->partition_changed(*topic);
    share_groups_->sessions().topic_changed(id);
}

void ClusterBroker::add_partition(const cluster::Topic& topic) {
    const auto place = parse_cluster_topic(topic.name);
    if (!place) return;  // Made by something else than a broker.
    const PartitionPlace where{topic.id, std::string(place->topic), place->partition};
    auto partition = std::make_shared<ClusterPartitionView>(core_, where);
    topics_[std::string(place->topic)].put(static_cast<std::size_t>(place->partition),
                                           partition.get());
    if (place->topic == kOffsetsTopic && place->partition == 0)
        std::make_shared<OffsetsFeed>(core_, offsets_, partition)->wait();
    partitions_.emplace(topic.id, std::move(partition));
    directory_.add(where, core_.cluster_member->shard_of(topic.id), uuids());
    publish_partitions(place->topic);
}

// The partitions of a snapshot arrive in slices, so some visible ones may still be missing.
void ClusterBroker::publish_partitions(std::string_view name) {
    Partitions& partitions = topics_.find(name)->second;
    const cluster::Topic* const first =
        partitions.present == 0 ? nullptr : core_.topic(partitions.by_index.front()->place().topic);
    if (first == nullptr) return;
    const std::size_t count = visible_partitions(core_.state().data(), *first, partitions.present);
    if (count > partitions.present || count == partitions.count) return;
    partitions.count = count;
    directory_.publish(name, count);
}

void ClusterBroker::remove_partition(cluster::TopicId id) {
    const std::shared_ptr<ClusterPartitionView> partition = partitions_.extract(id).mapped();
    recent_partitions_.forget(id);
    directory_.remove(partition->place());
    if (const auto topic = topics_.find(partition->place().name); topic != topics_.end()) {
        topic->second.put(static_cast<std::size_t>(partition->place().index), nullptr);
        if (topic->second.by_index.empty()) topics_.erase(topic);
    }
}

void ClusterBroker::state_replaced() {
    if (core_.is_closed) return;
    std::vector<cluster::TopicId> ids;
    for (const auto& [id, partition] : partitions_)
        if (core_.topic(id) == nullptr) ids.push_back(id);
    for (const cluster::TopicId id : ids) topic_changed(id);
}

void ClusterBroker::space_is_gone() {
    if (!core_.is_closed) main_shard().space_is_gone();
}

void ClusterBroker::readable(const cluster::SegmentKey& key) {
    if (!core_.is_closed) main_shard().readable(key);
}

void ClusterBroker::metadata_applied() {
    if (core_.options.metadata_applied) core_.options.metadata_applied();
    follow_group_logs();
    share_groups_->metadata_applied();
    topic_admin_->metadata_applied();
}

void ClusterBroker::follow_group_logs() {
    if (core_.is_closed) return;
    if (!core_.has_group_logs && cluster::has_group_logs(core_.state().data())) {
        core_.has_group_logs = true;
        forget_members(kAllLogs);
        offsets_.groups_moved();
        transactions_.reset();
        for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs; ++log)
            if (coordinators_->state(log) != nullptr) logged_transactions_->loaded(log);
    }
    group_mover_->wake();
}

void ClusterBroker::forget_members(std::uint32_t log) {
    share_groups_->coordinator().forget_members(log);
    if (core_.options.coordinator_changed) core_.options.coordinator_changed(log);
}

void ClusterBroker::controller_changed() {
    if (core_.is_closed) return;
    if (remote_storage_ != nullptr) remote_storage_->controller_changed();
    offsets_.controller_changed();
    transactions_.reset();
    if (!core_.has_group_logs) forget_members(kAllLogs);
    group_mover_->wake();
}

void ClusterBroker::failed(const Error& error) {
    if (core_.options.failed) core_.options.failed(error);
}

// --- changing ---

Result<TopicSpec> ClusterBroker::resolve_new_topic(const TopicSpec& spec) const {
    return topic_admin_->resolve(spec);
}

void ClusterBroker::create_topic(TopicSpec spec, bool validate_only, StatusCallback done) {
    topic_admin_->create(std::move(spec), validate_only, std::move(done));
}

void ClusterBroker::change_topic(std::string_view topic, TopicChange asked, StatusCallback done) {
    topic_admin_->change(topic, std::move(asked), std::move(done));
}

void ClusterBroker::delete_topic(std::string_view topic, StatusCallback done) {
    topic_admin_->remove(topic, std::move(done));
}

void ClusterBroker::new_producer_id(std::function<void(Result<std::int64_t>)> done) {
    proposer_.propose(
        []() -> Result<cluster::CommandBody> {
            return cluster::CommandBody(cluster::InitProducer{});
        },
        [done = std::move(done),
         has_logs = core_.has_group_logs](const Result<cluster::CommandResult>& result) {
            if (!result) return done(result.error());
            if (!result->applied()) return done(command_error("producer", result->outcome));
            // As in Kafka, the ids ascend, whether their producers are transactional or not.
            done(static_cast<std::int64_t>(has_logs ? logged_producer_id(result->producer, 1)
                                                    : result->producer));
        });
}

// --- looking ---

void ClusterBroker::Partitions::put(std::size_t index, ClusterPartitionView* partition) {
    if (by_index.size() <= index) by_index.resize(index + 1);
    by_index[index] = partition;
    if (partition == nullptr) present = std::min(present, index);
    count = std::min(count, present);
    while (!by_index.empty() && by_index.back() == nullptr) by_index.pop_back();
    while (present < by_index.size() && by_index[present] != nullptr) ++present;
}

// librdkafka that is told of a new leader and of the old one's disappearance in one answer forgets
// the leader again, and asks a second later: so a node that went stays listed for a while.
bool ClusterBroker::went_lately(cluster::NodeId node) const {
    const auto down = down_since_ms_.find(node);
    return down == down_since_ms_.end() || core_.loop.now_ms() - down->second < kListedDownMs;
}

void ClusterBroker::time_down_brokers() {
    constexpr std::uint64_t kIntervalMs = 500;
    if (core_.is_closed) return;
    for (const auto& [id, node] : core_.state().data().nodes) {
        if (node.serves())
            down_since_ms_.erase(id);
        else
            down_since_ms_.try_emplace(id, core_.loop.now_ms());
    }
    core_.later([this] { time_down_brokers(); }, kIntervalMs);
}

void ClusterBroker::describe_quorum(std::function<void(const ClusterDescription&)> done) {
    ClusterDescription known = cluster();
    if (core_.is_closed || known.controller < 0 || known.controller == known.self)
        return done(known);
    auto on_response = [known = std::move(known),
                        done = std::move(done)](const Result<std::string>& bytes) mutable {
        const QuorumAnswer progress =
            bytes ? decode_quorum_answer(*bytes).value_or(QuorumAnswer()) : QuorumAnswer();
        known.metadata->replicated.assign(progress.replicated.begin(), progress.replicated.end());
        if (progress.replicated.empty()) known.controller = -1;
        done(known);
    };
    core_.member->call(core_.member->controller(), encode_call(QuorumCall()),
                       core_.options.call_timeout_ms, std::move(on_response));
}

ClusterDescription ClusterBroker::cluster() const {
    ClusterDescription cluster;
    cluster.cluster_id = cluster_id();
    cluster.self = static_cast<BrokerId>(core_.self());
    const cluster::NodeId controller = core_.member->controller();
    cluster.controller = controller == cluster::kNobody ? -1 : static_cast<BrokerId>(controller);
    const member::ClusterMember::MetadataFacts facts = core_.cluster_member->metadata_facts();
    MetadataLogInfo log{.term = facts.term,
                        .commit_index = facts.commit_index,
                        .applied_index = facts.applied_index,
                        .voters = broker_ids(facts.voters),
                        .learners = broker_ids(facts.learners)};
    for (const auto& [id, index] : facts.replicated)
        log.replicated.emplace_back(static_cast<BrokerId>(id), index);
    for (const auto& [id, node] : core_.state().data().nodes) {
        if (node.state == cluster::NodeState::kRemoved) continue;
        log.addresses.emplace_back(static_cast<BrokerId>(id), node.peer_address);
        BrokerAddress& address = cluster.brokers.emplace_back(
            broker_address(static_cast<BrokerId>(id), node.kafka_address));
        const std::string_view rack = rack_of(core_.state().data(), id);
        if (!rack.empty()) address.rack = rack;
        // Without a controller, the metadata cannot record that a broker is down.
        address.is_fenced =
            !node.serves() || (controller == cluster::kNobody && core_.member->is_unreachable(id));
        address.is_in_metadata = node.serves() || went_lately(id);
        address.is_draining = node.state == cluster::NodeState::kDraining;
    }
    cluster.metadata = std::move(log);
    return cluster;
}

void ClusterBroker::open_end_reader(std::function<void(std::shared_ptr<EndReader>)> done) {
    EndReader::open(
        core_, [this](cluster::TopicId id) { return find_partition(id); }, std::move(done));
}

std::vector<std::string> ClusterBroker::topic_names() const {
    std::vector<std::string> names;
    for (const auto& [name, partitions] : topics_)
        if (partitions.count > 0) names.push_back(name);
    return names;
}

Result<TopicDescription> ClusterBroker::describe(std::string_view name) const {
    const auto found = topics_.find(name);
    if (found == topics_.end() || found->second.count == 0) return no_topic(name);
    const Partitions& partitions = found->second;
    const cluster::Topic* first = core_.topic(partitions.by_index.front()->place().topic);
    if (first == nullptr) return no_topic(name);
    TopicDescription description;
    description.spec.name = found->first;
    description.spec.partitions = static_cast<std::uint32_t>(partitions.count);
    description.spec.configs = core_.configs.describe(first->config);
    for (std::size_t i = 0; i < partitions.count; ++i) {
        description.partitions.push_back(partitions.by_index[i]->describe());
        // After a reassignment, the factors can differ.  A copy of the topic needs the highest.
        const cluster::Topic* const each = core_.topic(partitions.by_index[i]->place().topic);
        if (each == nullptr ||
            each->config.replication_factor <= description.spec.replication_factor)
            continue;
        description.spec.replication_factor = each->config.replication_factor;
        description.spec.has_target_factor = cluster::target_factor(each->config) != 0;
    }
    return description;
}

PartitionView* ClusterBroker::find(std::string_view name, std::int32_t partition) const {
    const auto found = topics_.find(name);
    if (found == topics_.end() || partition < 0) return nullptr;
    const auto index = static_cast<std::size_t>(partition);
    return index < found->second.count ? found->second.by_index[index] : nullptr;
}

std::vector<BrokerCounters> ClusterBroker::shard_counters() const {
    std::vector<BrokerCounters> all(shards_.size());
    for (std::size_t i = 0; i < all.size(); ++i) {
        add_counters(shards_[i]->counters(), all[i]);
        all[i].partitions = shards_[i]->counters().partitions;
    }
    return all;
}

BrokerCounters ClusterBroker::counters() const {
    BrokerCounters counters;
    for (const auto& shard : shards_) add_counters(shard->counters(), counters);
    counters.cold_fetches = core_.cluster_member->cold_reads();
    for (const auto& [name, partitions] : topics_) {
        if (partitions.count == 0) continue;
        ++counters.topics;
        counters.partitions += partitions.count;
    }
    return counters;
}

// A joiner hears of the note a moment after its start.
std::string ClusterBroker::cluster_id() const {
    const std::string& kept = core_.state().note(kClusterIdNote).text;
    return kept.empty() ? hex(core_.cluster_member->identity().cluster) : kept;
}

TopicUuids ClusterBroker::uuids() const {
    return TopicUuids(cluster_id());
}

TopicUuid ClusterBroker::topic_uuid(std::string_view name) const {
    const auto found = topics_.find(name);
    if (found == topics_.end() || found->second.count == 0) return {};
    return uuids().uuid_of(found->second.by_index.front()->place().topic);
}

const std::string* ClusterBroker::topic_name(const TopicUuid& uuid) const {
    const auto found = partitions_.find(uuids().number_of(uuid));
    if (found == partitions_.end() || found->second->place().index != 0) return nullptr;
    return &found->second->place().name;
}

}  // namespace walrus::broker
