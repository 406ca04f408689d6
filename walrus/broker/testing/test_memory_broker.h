// A Broker in memory, for what the real one cannot be made to do on demand: hold answers back, fail
// in a chosen way; and for the fuzzer, which wants millions of requests without a disk.
//
// Batches are checked and placed as the real one does; nothing survives, nobody is idempotent.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/broker/topics/topic_uuids.h"
#include "walrus/records/record_batch.h"
#include "walrus/records/record_scan.h"

namespace walrus::broker {

class MemoryPartition final : public Partition, public PartitionView {
public:
    explicit MemoryPartition(std::int32_t index) : index_(index) {}

    PartitionInfo info() const override {
        PartitionInfo info;
        info.index = index_;
        info.leader = leader;
        info.client_epoch = epoch;
        info.replicas = info.in_sync = {1};
        info.log_start_offset = start_;
        info.high_watermark = info.log_end_offset = end_;
        return info;
    }
    ReadableOffsets readable_offsets() const override { return {start_, end_}; }
    std::shared_ptr<PartitionView> kept() override { return {shared_from_this(), this}; }
    std::int32_t client_epoch() const override { return epoch; }
    bool is_led_here() const override { return true; }

    void append_kept(Bytes batch, const KeepBytes& /*keep*/, AppendOptions options,
                     AppendCallback done) override {
        AppendResult result = check(batch);
        last_acks = options.acks;
        if (!hold_appends) return finish(result, done);
        held_.emplace_back([this, result, done] { finish(result, done); });
    }

    void fetch_for(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                   FetchCallback done) override {
        fetched.push_back(from.value);
        auto respond = [this, reader, from, max_bytes, done] {
            if (!reader.expired()) done(read(from, max_bytes));
        };
        if (!hold_fetches) return respond();
        held_.emplace_back(std::move(respond));
    }
    // There are no transactions here, so every record is committed.
    void fetch_committed(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                         FetchCallback done) override {
        fetch_for(std::move(reader), from, max_bytes, std::move(done));
    }
    void end_offset(OffsetCallback done) override { done(end_); }
    void stable_offset(OffsetCallback done) override { done(end_); }
    void list_producers(ProducersCallback done) override { done(std::vector<ProducerInfo>()); }
    Assignment assignment() const override { return {}; }

    WatchId watch(Offset offset, std::function<void()> readable) override {
        if (is_gone || end_ > offset) {
            readable();
            return 0;
        }
        watches_.emplace(++last_watch_, std::pair(offset, std::move(readable)));
        return last_watch_;
    }
    bool prepare_fetch(Offset, std::uint64_t) override { return true; }
    ReadRoute route_read(Offset, std::string_view) override { return {}; }
    void fetch_as_follower(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                           FollowerRead, FetchCallback done) override {
        fetch_for(std::move(reader), from, max_bytes, std::move(done));
    }
    WatchId watch_changes(Offset offset, std::function<void()> changed) override {
        return watch(offset, std::move(changed));
    }
    void unwatch(WatchId watch) override { watches_.erase(watch); }

    void offset_at(std::int64_t timestamp_ms, TimeCallback done) override {
        for (const auto& [base, bytes] : batches_) {
            const auto batch = records::RecordBatchView::parse(as_bytes(*bytes));
            const auto found =
                records::find_record(*batch, static_cast<std::int64_t>(start_.value), timestamp_ms);
            if (!found) return done(found.error());
            if (*found)
                return done(TimedOffset{Offset{static_cast<std::uint64_t>((*found)->offset)},
                                        (*found)->timestamp_ms});
        }
        done(TimedOffset{end_, {}});
    }

    void find_expired(ExpiryTimes /*times*/, OffsetCallback done) override { done(start_); }
    void leader_epoch_at(Offset offset, EpochCallback done) override {
        done(offset < epoch_start ? epoch - 1 : epoch);
    }

    void delete_records(Offset offset, StatusCallback done) override {
        if (offset > end_) return done(Error{Errc::kOutOfRange, "past the end"});
        start_ = std::max(start_, offset);
        done({});
    }
    void expire_records(Offset offset, std::uint64_t /*config_version*/,
                        StatusCallback done) override {
        delete_records(offset, std::move(done));
    }

    // Appends a batch without verifying its checksum or its records.
    void add_unchecked(std::string batch) {
        store(std::move(batch));
        end_ = written_;
    }
    // Answers what was held back, in order.
    void release() {
        for (std::deque<std::function<void()>> held = std::exchange(held_, {}); !held.empty();
             held.pop_front())
            held.front()();
    }
    void remove() {
        is_gone = true;
        wake();
    }
    std::size_t watches() const { return watches_.size(); }
    // Somebody keeps what he was given last.
    bool is_read() const { return !given_.expired(); }

    Offset epoch_start = {};  // Earlier offsets have the previous leader epoch.
    bool hold_appends = false;
    bool hold_fetches = false;
    bool is_gone = false;
    Acks last_acks = Acks::kAll;
    AppendOutcome next_outcome = AppendOutcome::kAppended;
    Status next_status = {};  // Of kFailed.
    Status fetch_status = {};
    std::size_t piece_bytes = 1 << 30;  // Fetched batches are split into pieces of this size.
    std::int32_t epoch = 3;
    BrokerId leader = 1;
    std::vector<std::uint64_t> fetched;  // From where, each time.

private:
    void run_on_shard(ShardWork work, std::function<void()> done) override { work(*this, done); }
    AppendResult check(Bytes bytes) {
        AppendResult result;
        const auto batch = records::RecordBatchView::parse_only(bytes);
        result.status = is_gone ? Error{Errc::kNotFound, "deleted"}
                                : (batch ? batch->verify() : Status{batch.error()});
        if (!result.status) return result;
        result.outcome = next_outcome;
        result.status = next_status;
        if (result.outcome != AppendOutcome::kAppended) return result;
        result.base_offset = written_;
        result.log_start_offset = start_;
        store(std::string(as_text(bytes)));
        return result;
    }
    void store(std::string batch) {
        records::place_batch(std::as_writable_bytes(std::span(batch)),
                             static_cast<std::int64_t>(written_.value), epoch);
        const auto count = records::RecordBatchView::parse(as_bytes(batch))->record_count();
        batches_.emplace(written_.value, std::make_shared<std::string>(std::move(batch)));
        written_ = written_ + static_cast<std::uint64_t>(count);
    }
    void finish(const AppendResult& result, AppendCallback done) {
        if (result.outcome == AppendOutcome::kAppended) end_ = written_;
        if (done.function != nullptr) done.function(done.context, result);
        wake();
    }
    void wake() {
        for (auto at = watches_.begin(); at != watches_.end();) {
            if (!is_gone && at->second.first >= end_) {
                ++at;
                continue;
            }
            const auto readable = std::move(at->second.second);
            watches_.erase(at);
            readable();
            at = watches_.begin();  // It may have changed them.
        }
    }
    FetchedBatches read(Offset from, std::uint64_t max_bytes) const {
        FetchedBatches found;
        found.status = fetch_status;
        found.log_start_offset = start_;
        found.high_watermark = end_;
        if (is_gone) found.status = Error{Errc::kNotFound, "deleted"};
        if (from < start_ || from > end_) found.status = Error{Errc::kOutOfRange, "no such offset"};
        if (!found.status || from == end_) return found;
        auto owners = std::make_shared<std::vector<std::shared_ptr<std::string>>>();
        for (auto at = std::prev(batches_.upper_bound(from.value));
             at != batches_.end() && Offset{at->first} < end_; ++at) {
            if (!found.pieces.empty() && found.size_bytes + at->second->size() > max_bytes) break;
            for (Bytes rest = as_bytes(*at->second); !rest.empty();
                 rest = rest.subspan(found.pieces.back().size()))
                found.pieces.push_back(rest.first(std::min(piece_bytes, rest.size())));
            found.size_bytes += at->second->size();
            const auto next = std::next(at);
            found.end = next == batches_.end() ? written_ : Offset{next->first};
            owners->push_back(at->second);
        }
        found.owner = std::move(owners);
        given_ = found.owner;
        return found;
    }

    const std::int32_t index_;
    Offset start_;
    Offset end_;      // Readable.
    Offset written_;  // And what waits for its answer.
    std::map<std::uint64_t, std::shared_ptr<std::string>> batches_;
    std::map<WatchId, std::pair<Offset, std::function<void()>>> watches_;
    WatchId last_watch_ = 0;
    mutable std::weak_ptr<const void> given_;
    std::deque<std::function<void()>> held_;
};

class MemoryBroker final : public Broker {
public:
    // Partition i belongs to loop i, modulo the number of loops.
    std::unique_ptr<LoopBroker> attach(const std::vector<net::Loop*>& loops,
                                       std::uint32_t index) override {
        return std::make_unique<MemoryLoopBroker>(*this, loops.size(), index);
    }

    ClusterDescription cluster() const override { return described; }
    Notebook* notebook() override { return notes; }
    ShareGroups* share_groups() override { return nullptr; }
    Notebook* notes = nullptr;
    ClusterDescription described = {
        .cluster_id = "memory",
        .controller = 1,
        .self = 1,
        .brokers = {{.id = 1, .kafka_host = "walrus.test", .kafka_port = 9092}}};

    std::vector<std::string> topic_names() const override {
        std::vector<std::string> names;
        names.reserve(topics_.size());
        for (const auto& [name, topic] : topics_) names.push_back(name);
        return names;
    }
    Result<TopicDescription> describe(std::string_view name) const override {
        ++describe_calls;
        const auto found = topics_.find(name);
        if (found == topics_.end()) return Error{Errc::kNotFound, "no such topic"};
        TopicDescription description;
        description.spec = found->second.spec;
        for (const auto& partition : found->second.partitions)
            description.partitions.push_back(partition->info());
        return description;
    }
    MemoryPartition* find(std::string_view name, std::int32_t index) const override {
        const auto found = topics_.find(name);
        if (found == topics_.end() || index < 0) return nullptr;
        const auto& partitions = found->second.partitions;
        if (static_cast<std::size_t>(index) >= partitions.size()) return nullptr;
        return partitions[static_cast<std::size_t>(index)].get();
    }

    TopicUuid topic_uuid(std::string_view name) const override {
        const auto found = topics_.find(name);
        return found == topics_.end() ? TopicUuid{} : found->second.uuid;
    }
    const std::string* topic_name(const TopicUuid& uuid) const override {
        for (const auto& [name, topic] : topics_)
            if (topic.uuid == uuid) return &name;
        return nullptr;
    }

    Result<TopicSpec> resolve_new_topic(const TopicSpec& spec) const override { return spec; }

    void create_topic(TopicSpec spec, bool validate_only, StatusCallback done) override {
        if (!create_error) return done(create_error);
        if (!check_topic_name(spec.name) || spec.partitions == 0 || spec.partitions > 1000)
            return done(Error{Errc::kInvalidArgument, "a name or number that cannot be"});
        for (const ConfigEntry& config : spec.configs)
            if (config.name != "retention.ms")
                return done(Error{Errc::kInvalidArgument, "unknown config " + config.name});
        if (topics_.contains(spec.name)) return done(Error{Errc::kAlreadyExists, "exists"});
        if (topics_.size() >= max_topics)
            return done(Error{Errc::kResourceExhausted, "too many topics"});
        if (validate_only) return done({});
        Topic topic{.spec = spec, .uuid = uuids_.uuid_of(++last_topic_)};
        if (spec.configs.empty())
            topic.spec.configs = {{.name = "retention.ms", .value = "-1", .is_default = true}};
        for (std::uint32_t i = 0; i < spec.partitions; ++i)
            topic.partitions.push_back(
                std::make_shared<MemoryPartition>(static_cast<std::int32_t>(i)));
        topics_.emplace(spec.name, std::move(topic));
        done({});
    }
    void delete_topic(std::string_view name, StatusCallback done) override {
        const auto found = topics_.find(name);
        if (found == topics_.end()) return done(Error{Errc::kNotFound, "no such topic"});
        // What they hold back may still be released.
        std::vector<std::shared_ptr<MemoryPartition>> gone = std::move(found->second.partitions);
        topics_.erase(found);
        for (auto& partition : gone) {
            partition->remove();
            removed_.push_back(std::move(partition));
        }
        done({});
    }
    void change_topic(std::string_view name, TopicChange change, StatusCallback done) override {
        const auto found = topics_.find(name);
        if (found == topics_.end()) return done(Error{Errc::kNotFound, "no such topic"});
        Topic& topic = found->second;
        for (const ConfigEntry& config : change.configs)
            if (config.name != "retention.ms")
                return done(Error{Errc::kInvalidArgument, "unknown config " + config.name});
        if (change.partitions > kMaxPartitions)
            return done(Error{Errc::kResourceExhausted, "too many partitions"});
        last_change = change;
        if (change.validate_only) return done({});
        for (const ConfigEntry& config : change.configs)
            topic.spec.configs = {
                {config.name, config.is_default ? "-1" : config.value, config.is_default}};
        for (std::size_t i = topic.partitions.size(); i < change.partitions; ++i)
            topic.partitions.push_back(
                std::make_shared<MemoryPartition>(static_cast<std::int32_t>(i)));
        done({});
    }
    WaitingRoom& room() override { return waiting_room; }
    void new_producer_id(std::function<void(Result<std::int64_t>)> done) override {
        done(++last_producer_id_);
    }

    std::string config_warning(const std::vector<ConfigEntry>& configs) const override {
        return configs.empty() ? "" : warning;
    }
    BrokerCounters counters() const override { return {}; }
    TransactionCoordinator* transactions() override { return nullptr; }
    void assign(const TopicPartition& /*place*/, std::vector<BrokerId> /*nodes*/,
                StatusCallback done) override {
        done(Error{Errc::kUnsupported, "partitions stay where they are"});
    }
    void elect_preferred(const TopicPartition& /*place*/, StatusCallback done) override {
        done(Error{Errc::kAlreadyExists, "the preferred node leads it"});
    }
    ReplicaDirectory directory_of(std::string_view /*topic*/,
                                  std::int32_t /*partition*/) const override {
        return {};
    }
    std::vector<std::uint32_t> offline_directories() const override { return {}; }
    void move_to_directory(const TopicPartition& /*place*/, std::uint32_t /*directory*/,
                           StatusCallback done) override {
        done({});
    }

    std::size_t max_topics = 100;
    mutable std::size_t describe_calls = 0;
    Status create_error = {};
    WaitingRoom waiting_room{1000};
    std::string warning = {};
    TopicChange last_change = {};

private:
    struct Topic {
        TopicSpec spec = {};
        TopicUuid uuid = {};
        std::vector<std::shared_ptr<MemoryPartition>> partitions = {};
    };
    class MemoryLoopBroker final : public LoopBroker {
    public:
        MemoryLoopBroker(MemoryBroker& broker, std::size_t loops, std::uint32_t index)
            : broker_(broker), loops_(static_cast<std::uint32_t>(loops)), index_(index) {}

        void catch_up() override {}
        std::optional<PartitionRoute> route(std::string_view topic, std::int32_t index) override {
            MemoryPartition* const found = broker_.find(topic, index);
            if (found == nullptr) return std::nullopt;
            broker_.routed_.push_back(found);
            return PartitionRoute{.id = broker_.routed_.size() - 1,
                                  .loop = static_cast<std::uint32_t>(index) % loops_};
        }
        const std::string* topic_name(const TopicUuid& uuid) override {
            return broker_.topic_name(uuid);
        }
        WaitingRoom& room() override { return broker_.room(); }
        Partition* find(const PartitionRoute& route) override {
            WALRUS_ASSERT(route.loop == index_);
            MemoryPartition* const found = broker_.routed_.at(route.id);
            return found->is_gone ? nullptr : found;
        }
        std::string transactional_id(const PartitionRoute&, std::int64_t) override { return {}; }
        bool knows_controller(const PartitionRoute&) override {
            return broker_.described.controller >= 0;
        }

    private:
        MemoryBroker& broker_;
        const std::uint32_t loops_;
        const std::uint32_t index_;
    };
    static constexpr std::uint32_t kMaxPartitions = 1000;

    const TopicUuids uuids_{"memory"};
    std::uint64_t last_topic_ = 0;
    std::map<std::string, Topic, std::less<>> topics_;
    std::vector<std::shared_ptr<MemoryPartition>> removed_;
    std::vector<MemoryPartition*> routed_;  // By the id of a route.
    std::int64_t last_producer_id_ = 999;
};

}  // namespace walrus::broker
