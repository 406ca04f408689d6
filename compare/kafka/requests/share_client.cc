#include "compare/kafka/requests/share_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "compare/kafka/kafka_server.h"
#include "compare/kafka/requests/cluster_client.h"
#include "compare/kafka/streams/topic_handles.h"
#include "walrus/protocol/kafka/cluster_messages.h"
#include "walrus/protocol/kafka/config_messages.h"
#include "walrus/protocol/kafka/share_fetch_messages.h"
#include "walrus/protocol/kafka/share_group_messages.h"
#include "walrus/records/record_reader.h"

namespace walrus::compare {
namespace {

using harness::AcceptOutcome;

harness::IncomingRecord shared_record(const records::Record& record, std::uint32_t partition,
                                      bool is_log_append_time) {
    Bytes stamp;
    for (const records::RecordHeader& header : record.headers) {
        if (header.key == kStampHeader) stamp = header.value.value_or(Bytes{});
    }
    return {.partition = partition,
            .offset = record.offset,
            .key = record.key.value_or(Bytes{}),
            .value = record.value.value_or(Bytes{}),
            .stamp = stamp,
            .timestamp_type = is_log_append_time ? harness::TimestampType::kLogAppendTime
                                                 : harness::TimestampType::kCreateTime,
            .timestamp_ms = record.timestamp_ms};
}

constexpr std::int16_t kShareFetchVersion = 2;  // It is also that of ShareAcknowledge.
constexpr std::int32_t kLeavesShareGroup = -1;
constexpr std::int8_t kGroupConfigResource = 32;
constexpr std::uint32_t kShareDescribeTimeoutMs = 10'000;
constexpr std::uint32_t kShareJoinPollMs = 200;
// Kafka's cost of a fetch grows with its byte limit, however few records it acquires.
constexpr std::int32_t kShareFetchBytesPerRecord = 8 << 10;
constexpr std::int32_t kShareFetchSizedRecords = 128;
// A longer range of acquired offsets is beyond any broker's limit of record locks.
constexpr std::int64_t kMaxAcquiredOffsets = 1'000'000;

// What the members of one group have in common.
struct ShareGroupFacts {
    client::KafkaOptions options;
    const harness::TopicSet& topics;
    std::string name;
    std::vector<kafka::Uuid> topic_ids = {};

    // Returns the number of a partition that a response names.
    Result<std::uint32_t> number_of(const kafka::Uuid& topic, std::int32_t index) const {
        const auto found = std::ranges::find(topic_ids, topic);
        if (found == topic_ids.end())
            return Error{Errc::kIo, "a share group response names an unknown topic id"};
        return partition_number(
            topics, topics.names[static_cast<std::size_t>(found - topic_ids.begin())], index);
    }

    client::KafkaOptions with_timeout(std::uint32_t timeout_ms) const {
        client::KafkaOptions changed = options;
        changed.timeout_ms = timeout_ms;
        return changed;
    }
};

// Returns true if the error says that the broker did not apply the acknowledgements.
bool rejects_acknowledgements(kafka::ErrorCode code) {
    using enum kafka::ErrorCode;
    return code == kInvalidRecordState || code == kShareSessionNotFound ||
           code == kInvalidShareSessionEpoch;
}

AcceptOutcome accept_outcome_of(kafka::ErrorCode code) {
    if (code == kafka::ErrorCode::kNone) return AcceptOutcome::kConfirmed;
    return rejects_acknowledgements(code) ? AcceptOutcome::kFailed : AcceptOutcome::kUnknown;
}

// As status_of_code(), with the errors that a share consumer retries.
Status status_of_share_code(kafka::ErrorCode code, kafka::ApiKey api) {
    using enum kafka::ErrorCode;
    Status status = status_of_code(code, api);
    // Kafka reports many failed writes of the share state as UNKNOWN_SERVER_ERROR.
    if (rejects_acknowledgements(code) || code == kUnknownMemberId || code == kFencedMemberEpoch ||
        code == kFencedLeaderEpoch || code == kUnknownTopicId || code == kUnknownServerError ||
        code == kShareSessionLimitReached)
        return Error{Errc::kNotLeader, status.error().message};
    return status;
}

class ShareConsumer final : public harness::GroupConsumer {
public:
    ShareConsumer(const ShareGroupFacts& group, const harness::ShareConsumerOptions& options,
                  harness::ConsumerListener& listener)
        : group_(group),
          options_(options),
          listener_(listener),
          link_options_(group.with_timeout(options.timeout_ms)),
          leaders_(link_options_, group.topics),
          coordinator_(link_options_, group.topics) {}

    ~ShareConsumer() override {
        for (auto& [broker, session] : sessions_) acknowledge(broker, session, true);
        epoch_ = kLeavesShareGroup;
        std::ignore = heartbeat();  // Otherwise the member's session expires.
    }
    ShareConsumer(const ShareConsumer&) = delete;
    ShareConsumer& operator=(const ShareConsumer&) = delete;

    Status poll(std::uint32_t timeout_ms) override {
        if (now_ns() >= heartbeat_ns_) stay_in_group();
        if (!is_paused_ && !is_routed_) route();
        if (is_paused_ || sessions_.empty()) {
            harness::machine_clock().wait_until(now_ns() + std::uint64_t{timeout_ms} * 1'000'000);
            return finish();
        }
        for (auto& [broker, session] : sessions_) send_fetch(broker, session, timeout_ms);
        for (auto& [broker, session] : sessions_) receive_fetch(broker, session);
        if (options_.commit_sync) acknowledge_all();
        return finish();
    }

    Status set_paused(bool paused) override {
        is_paused_ = paused;
        if (paused) acknowledge_all();
        return finish();
    }

private:
    struct Acquired {
        std::uint32_t delivery_count = 0;
        bool has_record = false;  // Otherwise the offset is a gap.
    };
    // The key is the partition, and the inner key is the offset.
    using Acquisitions = std::map<std::uint32_t, std::map<std::int64_t, Acquired>>;

    // The share session with one broker.  It ends with its connection.
    struct Session {
        std::vector<std::uint32_t> partitions = {};
        std::int32_t epoch = kafka::kOpensShareSession;
        client::KafkaLink* link = nullptr;  // Null until the first request is sent.
        bool lists_all = true;              // The next fetch adds all partitions to the session.
        Acquisitions unsent = {};
        Acquisitions in_flight = {};
    };

    // Returns true on success.  Otherwise keeps the error for finish(), and prefers a fatal one.
    bool note(const Status& status) {
        if (!status && (error_ || error_.error().code == Errc::kNotLeader)) error_ = status;
        return static_cast<bool>(status);
    }

    // Returns the error of this call.  After an error, the next poll looks up the leaders again.
    Status finish() {
        if (!error_) {
            leaders_.forget_routes(true);
            is_routed_ = false;
        }
        return std::exchange(error_, {});
    }

    void stay_in_group() {
        const auto interval_ms = heartbeat();
        std::uint32_t wait_ms = kShareJoinPollMs;
        if (!interval_ms) {
            note(interval_ms.error());
            coordinator_.forget_routes(true);
            // The coordinator may have raised the epoch.  Joining again under the same id is safe.
            epoch_ = 0;
        } else if (!assignment_.empty()) {
            wait_ms = options_.heartbeat_ms > 0 ? options_.heartbeat_ms : *interval_ms;
        }
        heartbeat_ns_ = now_ns() + std::uint64_t{wait_ms} * 1'000'000;
    }

    // Sends one heartbeat and takes its assignment.  Returns the interval until the next one.
    Result<std::uint32_t> heartbeat() {
        kafka::ShareGroupHeartbeatRequest request{group_.name, id_, epoch_};
        if (epoch_ == 0) request.topics = group_.topics.names;
        const auto broker = coordinator_.coordinator(group_.name, false);
        if (!broker) return broker.error();
        const auto link = coordinator_.link(*broker);
        if (!link) return link.error();
        const auto response = (*link)->ask<kafka::ShareGroupHeartbeatResponse>(request, 1);
        if (!response) return Error{Errc::kNotLeader, response.error().message};
        WALRUS_RETURN_IF_ERROR(
            status_of_share_code(response->error, kafka::ApiKey::kShareGroupHeartbeat));
        epoch_ = response->member_epoch;
        if (response->assignment && epoch_ != kLeavesShareGroup)
            WALRUS_RETURN_IF_ERROR(assign(response->assignment->topics));
        return static_cast<std::uint32_t>(response->heartbeat_interval_ms);
    }

    Status assign(const std::vector<kafka::HeldTopic>& topics) {
        std::vector<std::uint32_t> partitions;
        for (const kafka::HeldTopic& topic : topics)
            for (const std::int32_t index : topic.partitions) {
                const auto number = group_.number_of(topic.id, index);
                if (!number) return number.error();
                partitions.push_back(*number);
            }
        std::ranges::sort(partitions);
        assignment_ = std::move(partitions);
        is_routed_ = false;
        listener_.assigned(assignment_);
        return {};
    }

    // Gives each leader a session for its assigned partitions.  A session whose partitions change
    // is closed first, together with its outstanding acknowledgements.
    void route() {
        std::map<std::int32_t, std::vector<std::uint32_t>> wanted;
        for (const std::uint32_t partition : assignment_) {
            const auto leader = leaders_.leader(partition);
            if (!note(leader ? Status() : leader.error())) return;
            wanted[*leader].push_back(partition);
        }
        for (auto entry = sessions_.begin(); entry != sessions_.end();) {
            const auto kept = wanted.find(entry->first);
            if (kept != wanted.end() && kept->second == entry->second.partitions) {
                ++entry;
                continue;
            }
            acknowledge(entry->first, entry->second, true);
            entry = sessions_.erase(entry);
        }
        for (auto& [broker, partitions] : wanted) sessions_[broker].partitions = partitions;
        is_routed_ = true;
    }

    // Returns the session's partitions with their acknowledgements, which are then in flight.
    std::vector<kafka::ShareRequestTopic> take_acknowledgements(Session& session, bool lists_all) {
        session.in_flight = std::exchange(session.unsent, {});
        std::vector<kafka::ShareRequestTopic> topics;
        for (const std::uint32_t partition : session.partitions) {
            const auto acquired = session.in_flight.find(partition);
            if (!lists_all && acquired == session.in_flight.end()) continue;
            const kafka::Uuid& id = group_.topic_ids[partition / group_.topics.partitions];
            if (topics.empty() || topics.back().id != id) topics.push_back({id});
            auto& entry = topics.back().partitions.emplace_back();
            entry.index = static_cast<std::int32_t>(partition % group_.topics.partitions);
            if (acquired == session.in_flight.end()) continue;
            auto& batches = entry.acknowledgements;
            for (const auto& [offset, record] : acquired->second) {
                const auto type = record.has_record ? kafka::AcknowledgeType::kAccept
                                                    : kafka::AcknowledgeType::kGap;
                if (batches.empty() || batches.back().last_offset + 1 != offset ||
                    batches.back().types.front() != type)
                    batches.push_back({offset, offset, {type}});
                batches.back().last_offset = offset;
            }
        }
        return topics;
    }

    // Reports the outcome of one partition's acknowledgements, and removes them.
    void settle(Acquisitions& all, std::uint32_t partition, AcceptOutcome outcome) {
        const auto acquired = all.extract(partition);
        if (acquired.empty()) return;
        for (const auto& [offset, record] : acquired.mapped())
            if (record.has_record)
                listener_.accepted({partition, offset, record.delivery_count, outcome});
    }

    void settle_all(Acquisitions& all, AcceptOutcome outcome) {
        while (!all.empty()) settle(all, all.begin()->first, outcome);
    }

    // Gives the session up after an error.  The broker releases its records when it sees the
    // connection close.
    void abandon(std::int32_t broker, Session& session, const Error& error,
                 AcceptOutcome outcome = AcceptOutcome::kUnknown) {
        note(error);
        settle_all(session.in_flight, outcome);
        settle_all(session.unsent, AcceptOutcome::kFailed);
        session = {.partitions = std::move(session.partitions)};
        leaders_.close_link(broker);
    }

    // Returns true if the broker took the request.  Otherwise abandons the session.
    template <class Response>
    bool advance(std::int32_t broker, Session& session, const Result<Response>& response) {
        if (!response) {
            abandon(broker, session, {Errc::kNotLeader, response.error().message});
            return false;
        }
        if (const Status status = status_of_share_code(response->error, Response::kKey); !status) {
            abandon(broker, session, status.error(), accept_outcome_of(response->error));
            return false;
        }
        session.epoch = session.epoch == INT32_MAX ? 1 : session.epoch + 1;
        return true;
    }

    void send_fetch(std::int32_t broker, Session& session, std::uint32_t timeout_ms) {
        if (session.link == nullptr) {
            const auto link = leaders_.link(broker);
            if (!note(link ? Status() : link.error())) return;
            session.link = *link;
        }
        const auto max_records = static_cast<std::int32_t>(options_.max_records);
        const kafka::ShareFetchRequest request{
            .group_id = group_.name,
            .member_id = id_,
            .session_epoch = session.epoch,
            .max_wait_ms = static_cast<std::int32_t>(timeout_ms),
            .min_bytes = 1,
            .max_bytes = std::min(max_records, kShareFetchSizedRecords) * kShareFetchBytesPerRecord,
            .max_records = max_records,
            .batch_size = max_records,
            .acquire_mode = kafka::ShareAcquireMode::kRecordLimit,
            .topics = take_acknowledgements(session, std::exchange(session.lists_all, false))};
        if (const Status sent = session.link->send(request, kShareFetchVersion); !sent)
            abandon(broker, session, {Errc::kNotLeader, sent.error().message});
    }

    void receive_fetch(std::int32_t broker, Session& session) {
        if (session.link == nullptr) return;
        const auto response = session.link->receive<kafka::ShareFetchResponse>();
        if (!advance(broker, session, response)) return;
        for (const kafka::ShareFetchTopic& topic : response->topics)
            for (const kafka::ShareFetchPartition& partition : topic.partitions) {
                const auto number = group_.number_of(topic.id, partition.index);
                if (!note(number ? Status() : number.error())) continue;
                settle(session.in_flight, *number, accept_outcome_of(partition.acknowledge_error));
                note(status_of_share_code(partition.acknowledge_error, kafka::ApiKey::kShareFetch));
                Status taken = status_of_share_code(partition.error, kafka::ApiKey::kShareFetch);
                if (taken) taken = take_records(partition, *number, session);
                // A broker can drop a partition from the session after an error.
                if (!note(taken)) session.lists_all = true;
            }
        settle_all(session.in_flight, AcceptOutcome::kUnknown);
    }

    // Gives the acquired records to the listener.  A response can hold further records.
    Status take_records(const kafka::ShareFetchPartition& fetched, std::uint32_t partition,
                        Session& session) {
        std::map<std::int64_t, Acquired> acquired;
        for (const auto& [first, last, count] : fetched.acquired) {
            if (first < 0 || last < first || last - first >= kMaxAcquiredOffsets ||
                last == INT64_MAX) {
                return Error{Errc::kCorruption,
                             fmt::format("ShareFetch acquired the offsets {} to {}", first, last)};
            }
            for (std::int64_t offset = first; offset <= last; ++offset)
                acquired[offset] = {static_cast<std::uint32_t>(count)};
        }
        if (acquired.empty()) return {};
        Status read = read_records(fetched.records, partition, acquired);
        // An offset that could not be read must not be acknowledged as a gap.
        if (!read) std::erase_if(acquired, [](const auto& at) { return !at.second.has_record; });
        if (!acquired.empty()) session.unsent[partition].merge(acquired);
        return read;
    }

    Status read_records(Bytes rest, std::uint32_t partition,
                        std::map<std::int64_t, Acquired>& acquired) {
        const std::int64_t last_offset = acquired.rbegin()->first;
        while (!rest.empty()) {
            const auto batch = records::RecordBatchView::parse(rest);
            if (!batch) break;  // Kafka can end a response in the middle of a batch.
            rest = rest.subspan(batch->size_bytes());
            if (batch->is_control()) continue;
            auto reader = records::RecordReader::open(*batch);
            if (!reader) return reader.error();
            for (records::Record record; record.offset <= last_offset;) {
                const auto has_next = reader->next(record);
                if (!has_next) return has_next.error();
                if (!*has_next) break;
                const auto found = acquired.find(record.offset);
                if (found == acquired.end()) continue;
                found->second.has_record = true;
                listener_.received(shared_record(record, partition, batch->has_append_time()));
            }
        }
        return {};
    }

    void acknowledge_all() {
        for (auto& [broker, session] : sessions_)
            if (!session.unsent.empty()) acknowledge(broker, session, false);
    }

    // Sends the outstanding acknowledgements in a ShareAcknowledge request.
    void acknowledge(std::int32_t broker, Session& session, bool closes) {
        if (session.link == nullptr) return;
        const kafka::ShareAcknowledgeRequest request{
            .group_id = group_.name,
            .member_id = id_,
            .session_epoch = closes ? kafka::kClosesShareSession : session.epoch,
            .topics = take_acknowledgements(session, false)};
        const auto response =
            session.link->ask<kafka::ShareAcknowledgeResponse>(request, kShareFetchVersion);
        if (!advance(broker, session, response)) return;
        for (const kafka::ShareAcknowledgeTopic& topic : response->topics)
            for (const kafka::ShareAcknowledgePartition& partition : topic.partitions) {
                const auto number = group_.number_of(topic.id, partition.index);
                if (!note(number ? Status() : number.error())) continue;
                settle(session.in_flight, *number, accept_outcome_of(partition.error));
                note(status_of_share_code(partition.error, kafka::ApiKey::kShareAcknowledge));
            }
        settle_all(session.in_flight, AcceptOutcome::kUnknown);
    }

    const ShareGroupFacts& group_;
    const harness::ShareConsumerOptions options_;
    harness::ConsumerListener& listener_;
    const client::KafkaOptions link_options_;
    // Heartbeats have their own connection, so that their failure does not end a share session.
    ClusterClient leaders_;
    ClusterClient coordinator_;
    const std::string id_ = random_kafka_cluster_id();  // Kafka's clients use the same format.
    std::int32_t epoch_ = 0;
    std::uint64_t heartbeat_ns_ = 0;  // When the next heartbeat is due.
    std::vector<std::uint32_t> assignment_;
    std::map<std::int32_t, Session> sessions_;  // By broker.
    bool is_routed_ = false;                    // The sessions fit the assignment and the leaders.
    bool is_paused_ = false;
    Status error_;
};

class KafkaShareGroup final : public harness::ShareGroup {
public:
    explicit KafkaShareGroup(ShareGroupFacts facts) : facts_(std::move(facts)) {}

    std::unique_ptr<harness::GroupConsumer> consumer(
        const harness::ShareConsumerOptions& options,
        harness::ConsumerListener& listener) const override {
        return std::make_unique<ShareConsumer>(facts_, options, listener);
    }

    Result<std::vector<harness::ShareProgress>> progress() const override {
        const client::KafkaOptions options = facts_.with_timeout(kShareDescribeTimeoutMs);
        ClusterClient client(options, facts_.topics);
        const auto response = client.ask<kafka::DescribeShareGroupOffsetsResponse>(
            client.coordinator(facts_.name, false),
            kafka::DescribeShareGroupOffsetsRequest{{{.group_id = facts_.name}}}, 1);
        if (!response) return response.error();
        std::vector<harness::ShareProgress> all(facts_.topics.partition_count());
        for (const kafka::ShareGroupOffsets& group : response->groups) {
            WALRUS_RETURN_IF_ERROR(
                status_of_code(group.error, kafka::ApiKey::kDescribeShareGroupOffsets));
            for (const kafka::ShareTopicOffsets& topic : group.topics)
                for (const kafka::SharePartitionOffset& partition : topic.partitions) {
                    const auto number = facts_.number_of(topic.id, partition.index);
                    if (!number) return number.error();
                    if (partition.error == kafka::ErrorCode::kNone)
                        all[*number] = {partition.start_offset, partition.lag};
                }
        }
        return all;
    }

private:
    const ShareGroupFacts facts_;
};

// Checks that the broker has share groups, and takes the ids of the topics from it.
Status look_up_share_topics(ClusterClient& client, std::int32_t broker, ShareGroupFacts& group) {
    const auto link = client.link(broker);
    if (!link) return link.error();
    const auto version = (*link)->max_version(kafka::ApiKey::kShareFetch);
    if (!version) return Error{Errc::kNotLeader, version.error().message};
    if (*version < kShareFetchVersion) {
        return Error{Errc::kUnsupported,
                     fmt::format("cannot use share groups: broker {} does not offer version {} of "
                                 "ShareFetch; Kafka has it from 4.2",
                                 broker, kShareFetchVersion)};
    }
    kafka::MetadataRequest request{.allow_auto_topic_creation = false};
    request.topics.emplace();
    for (const std::string& name : group.topics.names) request.topics->push_back({.name = name});
    const auto response = client.ask<kafka::MetadataResponse>(broker, request, 12);
    if (!response) return response.error();
    group.topic_ids.resize(group.topics.names.size());
    for (const kafka::MetadataTopicResponse& topic : response->topics) {
        WALRUS_RETURN_IF_ERROR(status_of_code(topic.error, kafka::ApiKey::kMetadata));
        const auto first = partition_number(group.topics, topic.name, 0);
        if (!first) return first.error();
        group.topic_ids[*first / group.topics.partitions] = topic.id;
    }
    return {};
}

// Sets the group's configs, and fails with kNotLeader until every broker reports them.  A leader
// without them would start the group at the latest offset.
Status configure_share_group(ClusterClient& client, const std::vector<std::int32_t>& brokers,
                             const kafka::IncrementalAlterConfigsResource& wanted) {
    const auto altered = client.ask<kafka::IncrementalAlterConfigsResponse>(
        brokers.front(), kafka::IncrementalAlterConfigsRequest{{wanted}}, 1);
    if (!altered) return altered.error();
    for (const kafka::AlteredResource& resource : altered->responses) {
        const Status status =
            status_of_code(resource.error, kafka::ApiKey::kIncrementalAlterConfigs);
        if (status) continue;
        return Error{status.error().code,
                     fmt::format("cannot configure share group '{}': {}", wanted.name,
                                 resource.error_message.value_or(status.error().message))};
    }
    for (const std::int32_t broker : brokers) {
        const auto described = client.ask<kafka::DescribeConfigsResponse>(
            broker, kafka::DescribeConfigsRequest{{{wanted.type, wanted.name}}}, 1);
        if (!described) return described.error();
        std::map<std::string, std::optional<std::string>> values;
        for (const kafka::DescribedResource& resource : described->resources)
            for (const kafka::DescribedConfig& config : resource.configs)
                values[config.name] = config.value;
        for (const kafka::ConfigOperation& config : wanted.configs) {
            if (values[config.name] == config.value) continue;
            return Error{
                Errc::kNotLeader,
                fmt::format("broker {} does not report the new value of the group config {}",
                            broker, config.name)};
        }
    }
    return {};
}

}  // namespace

Result<std::unique_ptr<harness::ShareGroup>> open_kafka_share_group(
    const client::KafkaOptions& options, const harness::TopicSet& topics, const std::string& name,
    bool is_read_committed) {
    const kafka::IncrementalAlterConfigsResource configs{
        kGroupConfigResource,
        name,
        {{.name = "share.auto.offset.reset", .value = "earliest"},
         {.name = "share.delivery.count.limit",
          .value = std::to_string(harness::kShareDeliveryLimit)},
         {.name = "share.isolation.level",
          .value = is_read_committed ? "read_committed" : "read_uncommitted"}}};
    ShareGroupFacts facts{options, topics, name};
    ClusterClient client(options, topics);
    const Status opened = client.retry([&]() -> Status {
        const auto brokers = client.brokers();
        if (!brokers) return brokers.error();
        WALRUS_RETURN_IF_ERROR(look_up_share_topics(client, brokers->front(), facts));
        return configure_share_group(client, *brokers, configs);
    });
    if (!opened) return opened.error();
    return std::unique_ptr<harness::ShareGroup>(
        std::make_unique<KafkaShareGroup>(std::move(facts)));
}

}  // namespace walrus::compare
