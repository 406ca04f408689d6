#include "walrus/broker/testing/test_world.h"

#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/broker/remote/remote_context.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/records/record_reader.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {

World::~World() {
    for (const cluster::NodeId id : running()) kill(id);
    loop_.run();
}

member::ShardOptions World::default_shards() {
    return {.count = static_cast<std::uint32_t>(testing::test_number("WALRUS_SHARDS", 0))};
}

member::PartitionHost& World::host(cluster::NodeId id, cluster::TopicId partition) {
    const std::uint32_t number = member(id).shard_of(partition);
    return number == 0 ? member(id) : member(id).shard_link(number).host;
}

void World::make(std::size_t count) {
    for (cluster::NodeId id = 1; id <= count; ++id) {
        if (nodes_.contains(id)) continue;
        enter(id);
        start(id);
    }
    const bool live = wait_for_live(count);
    WALRUS_ASSERT(live);
}

// Makes the member, as the first of the cluster or by asking the first.
void World::enter(cluster::NodeId id) {
    Node& node = nodes_[id];
    node.random = std::make_unique<SeededRandom>(seed_ * 1000 + id);
    node.options.directory = "member";
    node.options.id = id;
    node.options.max_cluster_version = max_cluster_version;
    node.options.producer_id_expiration_ms = broker_options.producer_id_expiration_ms;
    node.options.peer_address = address_of(id);
    node.options.text_address = address_of(id) + ":8080";
    node.options.kafka_address = address_of(id) + ":9092";
    node.options.ring_size_bytes = node.options.log_file_bytes = 1 << 20;
    node.options.latest_ms = &latest_ms;
    node.options.backend = wal::Backend::kDirect;
    node.options.threading = wal::Threading::kInline;
    node.options.env = &node.disk;
    node.options.clock = &clock_;
    node.options.random = node.random.get();
    if (id == 1) {
        member::MakeFirstContent content;
        if (restore) content = [&](cluster::ReplicaId) { return restored_content(node); };
        const Status made = member::make_first_member(node.options, content);
        WALRUS_ASSERT(made.has_value());
        return;
    }
    node.transport = network_.attach(id, node.options.peer_address);
    const Status joined = wait_for<Status>([&](auto done) {
        member::ClusterMember::join(node.options, {address_of(1)}, loop_, *node.transport, done);
    });
    WALRUS_ASSERT(joined.has_value());
    node.transport.reset();
}

Result<member::FirstContent> World::restored_content(Node& first) {
    RestoreRequest request = *restore;
    request.wall_ms = loop_.wall_ms();
    if (request.owner != 0)
        request.owner =
            member::read_member_file(first.disk, first.options.directory).value()->cluster;
    auto restored = restore_cluster(broker_options.remote->store(), request);
    if (!restored) return restored.error();
    return member::FirstContent{.metadata = std::move(restored->metadata)};
}

void World::start(cluster::NodeId id) {
    Node& node = nodes_.at(id);
    node.transport = network_.attach(id, node.options.peer_address);
    node.options.shards = shards;
    node.options.metadata_limit_bytes = metadata_limit_bytes;
    node.options.max_cluster_version = max_cluster_version;
    ClusterBrokerOptions options = broker_options;
    if (options.remote != nullptr) {
        RemoteOptions remote = options.remote->options();
        remote.run_download = remote.run_upload = [this](std::function<void()> work) {
            loop_.after_ms(30, std::move(work));
        };
        options.remote = std::make_shared<RemoteContext>(options.remote->store(), remote);
    }
    auto opened = member::ClusterMember::open(node.options, loop_, *node.transport);
    WALRUS_ASSERT(opened.has_value());
    node.member = *std::move(opened);
    node.broker = *ClusterBroker::open(options, loop_, *node.member);
}

void World::copy_disks_from(const World& original) {
    for (const cluster::NodeId id : running()) kill(id);
    for (auto& [id, node] : nodes_) {
        node.copied_disk =
            original.nodes_.at(id).disk.after_crash({.kind = testing::CrashKind::kPower});
        node.options.env = node.copied_disk.get();
    }
}

void World::kill(cluster::NodeId id) {
    Node& node = nodes_.at(id);
    node.broker->close();
    node.member.reset();
    node.transport.reset();
    killed_.push_back(std::move(node.broker));
}

std::vector<cluster::NodeId> World::running() const {
    std::vector<cluster::NodeId> ids;
    for (const auto& [id, node] : nodes_)
        if (node.member != nullptr) ids.push_back(id);
    return ids;
}

bool World::run_until(const std::function<bool()>& done, std::uint64_t ms) {
    constexpr std::uint64_t kStepMs = 10;
    loop_.run();
    for (std::uint64_t passed = 0; !done(); passed += kStepMs) {
        if (passed >= ms) return false;
        run_for(kStepMs);
    }
    return true;
}

void World::run_for(std::uint64_t ms) {
    clock_.advance_ms(ms);
    loop_.advance_ms(ms);
}

bool World::wait_for_live(std::size_t count) {
    const auto is_ready = [count](const member::ClusterMember& member) {
        std::size_t live = 0;
        for (const auto& [id, node] : member.state().data().nodes)
            live += node.state == cluster::NodeState::kLive;
        const cluster::Node* self = member.state().node(member.identity().node);
        return live == count && member.metadata_facts().voters.size() == count && self != nullptr &&
               self->boot == member.self().boot;
    };
    return run_until([&] {
        return std::ranges::all_of(running(),
                                   [&](cluster::NodeId id) { return is_ready(member(id)); });
    });
}

template <class Answer>
Answer World::wait_for(const std::function<void(std::function<void(Answer)>)>& ask) {
    const auto answer = std::make_shared<std::optional<Answer>>();
    ask([answer](Answer given) {
        WALRUS_ASSERT(!*answer);  // Answered twice.
        *answer = std::move(given);
    });
    const bool answered = run_until([&] { return answer->has_value(); });
    WALRUS_ASSERT(answered);
    return *std::move(*answer);
}

Partition* World::partition(cluster::NodeId at, const std::string& topic, std::int32_t index) {
    const bool is_known = run_until([&] { return (*this)[at].find(topic, index) != nullptr; });
    WALRUS_ASSERT(is_known);
    std::vector<net::Loop*> loops = nodes_.at(at).options.shards.loops;
    loops.insert(loops.begin(), &loop_);
    const PartitionRoute route = *(*this)[at].attach(loops, 0)->route(topic, index);
    const std::unique_ptr<LoopBroker> owner = (*this)[at].attach(loops, route.loop);
    owner->catch_up();
    return owner->find(route);
}

// --- topics ---

Status World::create(cluster::NodeId at, TopicSpec spec) {
    return wait_for<Status>(
        [&](auto done) { (*this)[at].create_topic(std::move(spec), false, done); });
}

Status World::drop(cluster::NodeId at, const std::string& topic) {
    return wait_for<Status>([&](auto done) { (*this)[at].delete_topic(topic, done); });
}

Status World::configure(cluster::NodeId at, const std::string& topic,
                        std::vector<ConfigEntry> configs) {
    return change(at, topic, {.configs = std::move(configs)});
}

Status World::change(cluster::NodeId at, const std::string& topic, const TopicChange& change) {
    return wait_for<Status>([&](auto done) { (*this)[at].change_topic(topic, change, done); });
}

// --- records ---

Status World::put(cluster::NodeId at, const std::string& topic, const std::string& value) {
    return wait_for<Status>([&](auto done) { (*this)[at].put(topic, as_bytes(value), done); });
}

Result<std::optional<std::string>> World::get(cluster::NodeId at, const std::string& topic) {
    using Answer = Result<std::optional<std::string>>;
    return wait_for<Answer>([&](auto done) { (*this)[at].get(topic, done); });
}

AppendResult World::produce(cluster::NodeId at, const std::string& topic,
                            const std::vector<std::string>& values, records::BatchProducer producer,
                            std::int32_t index) {
    std::optional<AppendResult> answer;
    append(*partition(at, topic, index), values, producer,
           [&](const AppendResult& result) { answer = result; });
    const bool answered = run_until([&] { return answer.has_value(); });
    WALRUS_ASSERT(answered);
    return *answer;
}

void World::produce_later(cluster::NodeId at, const std::string& topic,
                          const std::vector<std::string>& values, records::BatchProducer producer,
                          std::function<void(const AppendResult&)> done) {
    append(*partition(at, topic), values, producer, std::move(done));
}

void World::append(Partition& where, const std::vector<std::string>& values,
                   records::BatchProducer producer, std::function<void(const AppendResult&)> done) {
    records::RecordBatchBuilder builder(producer);
    const auto now = static_cast<std::int64_t>(loop_.wall_ms());
    for (const std::string& value : values)
        builder.add({.timestamp_ms = now, .value = as_bytes(value)});
    const std::string batch = std::move(builder).finish();
    using Done = std::function<void(const AppendResult&)>;
    auto context = std::make_unique<Done>(std::move(done));
    where.append(as_bytes(batch), Acks::kAll,
                 {[](void* given, const AppendResult& result) {
                      const std::unique_ptr<Done> answer(static_cast<Done*>(given));
                      (*answer)(result);
                  },
                  context.release()});
}

Status World::transfer(cluster::NodeId at, const std::string& topic, cluster::NodeId to) {
    return wait_for<Status>([&](auto done) {
        member(at).operate(
            {.kind = member::OperationKind::kTransferTopic, .node = to, .topic = topic}, 20'000,
            [done](const Result<std::string>& moved) { done(moved ? Status() : moved.error()); });
    });
}

FetchedBatches World::fetch(cluster::NodeId at, const std::string& topic, Offset from) {
    return wait_for<FetchedBatches>(
        [&](auto done) { partition(at, topic)->fetch(from, 1 << 20, done); });
}

Status World::commit(const std::string& group, const std::string& topic, std::uint64_t offset) {
    const cluster::NodeId at = coordinator(group);
    // The listener would wait for a topic that the coordinator does not know yet.
    if ((*this)[at].find(topic, 0) == nullptr)
        WALRUS_RETURN_IF_ERROR(wait_for<Status>([&](auto done) { member(at).read_barrier(done); }));
    return wait_for<Status>([&](auto done) {
        std::vector<OffsetCommit> offsets(1);
        offsets[0].topic = topic;
        offsets[0].committed.offset = Offset{offset};
        (*this)[at].offsets().commit(group, std::move(offsets), done);
    });
}

Result<std::vector<ProducerInfo>> World::producers(Partition& partition) {
    return wait_for<Result<std::vector<ProducerInfo>>>(
        [&](auto done) { partition.list_producers(done); });
}

Result<Offset> World::end_offset(cluster::NodeId at, const std::string& topic) {
    return wait_for<Result<Offset>>([&](auto done) { partition(at, topic)->end_offset(done); });
}

Result<TimedOffset> World::offset_at(cluster::NodeId at, const std::string& topic,
                                     std::int64_t time) {
    return wait_for<Result<TimedOffset>>(
        [&](auto done) { partition(at, topic)->offset_at(time, done); });
}

// --- who and what ---

cluster::NodeId World::leader(const std::string& topic) {
    cluster::NodeId found = cluster::kNobody;
    const bool is_led = run_until([&] {
        for (const cluster::NodeId id : running()) {
            const cluster::Topic* known = member(id).state().find_topic(topic);
            if (known == nullptr || known->last().state != cluster::SegmentState::kOpen) continue;
            if (known->last().leader == member(id).self()) found = id;
        }
        return found != cluster::kNobody;
    });
    WALRUS_ASSERT(is_led);
    return found;
}

cluster::NodeId World::follower(const std::string& topic) {
    const cluster::NodeId leading = leader(topic);
    for (const cluster::NodeId id : running())
        if (id != leading) return id;
    return cluster::kNobody;
}

cluster::NodeId World::controller() {
    cluster::NodeId found = cluster::kNobody;
    const bool is_led = run_until([&] {
        for (const cluster::NodeId id : running())
            if ((*this)[id].offsets().controls()) found = id;
        return found != cluster::kNobody;
    });
    WALRUS_ASSERT(is_led);
    return found;
}

cluster::NodeId World::coordinator(const std::string& group) {
    cluster::NodeId found = cluster::kNobody;
    const bool is_ready = run_until([&] {
        for (const cluster::NodeId id : running()) {
            const GroupRouter& router = (*this)[id].group_router();
            if (std::cmp_equal(router.coordinator_of(group), id) && router.is_settled(group) &&
                (*this)[id].offsets().coordinates(group))
                found = id;
        }
        return found != cluster::kNobody;
    });
    WALRUS_ASSERT(is_ready);
    return found;
}

std::vector<Consumed> World::consume(const std::string& topic) {
    std::vector<Consumed> records;
    const cluster::NodeId from = leader(topic);
    const Result<Offset> end = end_offset(from, topic);
    WALRUS_ASSERT(end.has_value());
    Offset next = (*this)[from].find(topic, 0)->info().log_start_offset;
    while (next < *end) {
        FetchedBatches fetched = fetch(from, topic, next);
        if (!fetched.status || fetched.size_bytes == 0)
            return records;  // Too few, as will be seen.
        BatchCursor batches(std::move(fetched));
        for (;;) {
            const auto batch = batches.next();
            if (!batch || !*batch) break;
            auto reader = records::RecordReader::open(**batch);
            records::Record record;
            while (reader && *reader->next(record)) {
                if (record.offset < static_cast<std::int64_t>(next.value)) continue;
                records.push_back({static_cast<std::uint64_t>(record.offset),
                                   std::string(as_text(record.value.value_or(Bytes{})))});
            }
            next = Offset{static_cast<std::uint64_t>((*batch)->last_offset()) + 1};
        }
    }
    return records;
}

}  // namespace walrus::broker
