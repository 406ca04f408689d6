// What transactional producers ask of their coordinator, and what tools ask about them.
#include <algorithm>
#include <set>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/groups/logs/group_router.h"
#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/node/kafka/commits.h"
#include "walrus/node/kafka/name_pattern.h"
#include "walrus/node/kafka/standby_cut.h"
#include "walrus/node/kafka/waiting_answer.h"
#include "walrus/protocol/kafka/standby_messages.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// From this version on, EndTxn and TxnOffsetCommit follow transaction.version 2 (KIP-890).
constexpr std::int16_t kFirstVersionOfKip890 = 5;

broker::Transactor transactor(const auto& request) {
    return {request.transactional_id, request.producer_id, request.producer_epoch};
}

// kNone: the client may do that with this transactional id, and here.
ErrorCode check_transactor(const Context& context, const Asker& asker, const std::string& name,
                           Operation operation = Operation::kWrite) {
    if (!asker.may(operation, Resource::kTransaction, name))
        return ErrorCode::kTransactionalIdAuthorizationFailed;
    if (context.broker.transactions() == nullptr) return ErrorCode::kCoordinatorNotAvailable;
    return context.broker.group_router().has_logs() ? context.broker.transactions()->ownership(name)
                                                    : context.groups.controller_refusal();
}

ErrorCode check_group_transactor(const Context& context, const Asker& asker, const auto& request) {
    ErrorCode error = check_transactor(context, asker, request.transactional_id);
    // TxnOffsetCommit goes to the coordinator of the group.
    if (requires { request.topics; } && error != ErrorCode::kTransactionalIdAuthorizationFailed)
        error = context.groups.ownership(request.group_id);
    const bool is_refused = error != ErrorCode::kTransactionalIdAuthorizationFailed &&
                            !asker.may(Operation::kRead, Resource::kGroup, request.group_id);
    return is_refused ? ErrorCode::kGroupAuthorizationFailed : error;
}

// Older versions have another code for a producer that was replaced.
ErrorCode in_words_of(bool knows_fenced, ErrorCode error) {
    return error == ErrorCode::kProducerFenced && !knows_fenced ? ErrorCode::kInvalidProducerEpoch
                                                                : error;
}

template <class Response>
broker::TransactionCoordinator::Done answer_with_error(Call call) {
    return [call = share(std::move(call))](ErrorCode error, const broker::Transactor&) {
        call->answer(Response{.error = in_words_of(call->version >= 2, error)});
    };
}

// All of them or none.  `errors` lasts as long as `done`.
void add_partitions(const Context& context, const Asker& asker, const AddedTransaction& asked,
                    PartitionErrors& errors, broker::TransactionCoordinator::Done done) {
    ErrorCode refusal = check_transactor(context, asker, asked.transactional_id);
    // What Kafka's brokers ask each other.
    if (refusal == ErrorCode::kNone && asked.verify_only) refusal = ErrorCode::kInvalidRequest;
    std::vector<broker::TopicPartition> places;
    bool is_possible = refusal == ErrorCode::kNone;
    for (const TopicPartitions& topic : asked.topics) {
        errors.push_back({.name = topic.name});
        for (const std::int32_t index : topic.partitions) {
            ErrorCode error = refusal;
            if (error == ErrorCode::kNone &&
                !asker.may(Operation::kWrite, Resource::kTopic, topic.name))
                error = ErrorCode::kTopicAuthorizationFailed;
            if (error == ErrorCode::kNone && context.broker.find(topic.name, index) == nullptr)
                error = ErrorCode::kUnknownTopicOrPartition;
            errors.back().partitions.push_back({index, error});
            is_possible &= error == ErrorCode::kNone;
            if (is_possible) places.push_back({topic.name, index});
        }
    }
    if (!is_possible) return done(ErrorCode::kOperationNotAttempted, {});
    context.broker.transactions()->add(transactor(asked), places, std::move(done));
}

DescribedTransaction describe_transaction(const Context& context, const Asker& asker,
                                          const std::string& name) {
    const ErrorCode error = check_transactor(context, asker, name, Operation::kDescribe);
    const auto failure = [&](ErrorCode code) {
        return DescribedTransaction{.error = code,
                                    .transactional_id = name,
                                    .began_ms = 0,
                                    .producer_id = 0,
                                    .producer_epoch = 0};
    };
    if (error != ErrorCode::kNone) return failure(error);
    const auto found = context.broker.transactions()->describe(name);
    if (!found) return failure(ErrorCode::kTransactionalIdNotFound);
    DescribedTransaction out{.transactional_id = name,
                             .state = std::string(found->state),
                             .timeout_ms = static_cast<std::int32_t>(found->timeout_ms),
                             .producer_id = found->who.producer,
                             .producer_epoch = found->who.epoch};
    if (found->began_ms) out.began_ms = static_cast<std::int64_t>(*found->began_ms);
    std::map<std::string, std::vector<std::int32_t>> topics;
    for (const broker::TopicPartition& place : found->partitions)
        if (asker.sees(Resource::kTopic, place.topic))
            topics[place.topic].push_back(place.partition);
    for (auto& [topic, partitions] : topics) out.topics.push_back({topic, std::move(partitions)});
    return out;
}

// Who may not hold commits back still learns whether there was one.
void hold_commits(const Context& context, const ListTransactionsRequest& request, Call call) {
    constexpr std::uint64_t kHoldMs = 10'000;
    broker::TransactionCoordinator* const transactions = context.broker.transactions();
    if (transactions == nullptr) return call.answer(ListTransactionsResponse{});
    const bool holds = request.states[0] == kHoldCommits;
    // Without a producer id, this is a backup of release 0.6.0.  It would ask only one coordinator.
    if (holds && request.producer_ids.empty() && context.broker.group_router().has_logs() &&
        context.broker.cluster().brokers.size() > 1) {
        log(LogLevel::kWarn,
            "rejected a backup of an older walrus-cli, which would leave out consumer groups; use "
            "the walrus-cli of this release");
        return call.answer(ListTransactionsResponse{.error = ErrorCode::kUnsupportedVersion});
    }
    std::optional<std::uint64_t> hold_ms;
    if (call.asker.may(Operation::kAlter, Resource::kCluster)) hold_ms = holds ? kHoldMs : 0;
    transactions->hold_commits(
        hold_ms, [call = share(std::move(call))](const broker::CommitActivity& activity) {
            call->answer(ListTransactionsResponse{
                .error = activity.error, .unknown_states = {std::to_string(activity.stamp)}});
        });
}

// Transactional ids that a request examines in one event-loop iteration.
constexpr std::size_t kRequestSliceIds = 1024;

// The array that ends a response, encoded one slice at a time, because encoding a million elements
// in one step would stall the event loop.  Only for APIs whose versions are all flexible.
class EncodedArray {
public:
    template <class Element>
    void append(const Call& call, const std::vector<Element>& elements) {
        if (elements.empty()) return;
        const auto bytes = std::make_shared<std::string>();
        Writer writer(*bytes, call.version, true);
        for (const Element& element : elements) writer(element);
        count_ += elements.size();
        reply_.pieces.push_back(as_bytes(*bytes));
        reply_.owners.push_back(bytes);
    }

    // Sends the response.  `fields` are those between the throttle time and the array.
    void send(Call& call, ApiKey key, const auto&... fields) {
        static constexpr std::string_view kNoTaggedFields("\0", 1);
        reply_.head = begin_response(key, call.version, call.correlation_id);
        Writer writer(reply_.head, call.version, true);
        writer(call.report_throttle_ms(), fields...);
        writer.length(count_);
        reply_.pieces.push_back(as_bytes(kNoTaggedFields));
        std::string size;
        Writer(size, call.version, true)(static_cast<std::int32_t>(reply_.size_bytes() - 4));
        reply_.head.replace(0, size.size(), size);
        call.send(key, std::move(reply_));
    }

private:
    net::Reply reply_;
    std::size_t count_ = 0;
};

// A DescribeTransactions request in progress.  It describes one slice of the requested ids per
// event-loop iteration, and each id only once.
class TransactionDescribing : public std::enable_shared_from_this<TransactionDescribing> {
public:
    TransactionDescribing(Context context, std::vector<std::string> names, Call call)
        : context_(std::move(context)), names_(std::move(names)), call_(std::move(call)) {}

    // Describes the ids from position `first` on, and responds after the last slice.
    void continue_at(std::size_t first) {
        if (context_.alive.expired()) return;
        const std::size_t end = std::min(names_.size(), first + kRequestSliceIds);
        std::vector<DescribedTransaction> slice;
        for (std::size_t i = first; i < end; ++i)
            if (seen_.insert(names_[i]).second)
                slice.push_back(describe_transaction(context_, call_.asker, names_[i]));
        described_.append(call_, slice);
        if (end == names_.size()) return described_.send(call_, ApiKey::kDescribeTransactions);
        context_.loop.after_ms(1, [self = shared_from_this(), end] { self->continue_at(end); });
    }

private:
    const Context context_;
    const std::vector<std::string> names_;
    Call call_;
    std::set<std::string_view> seen_;
    EncodedArray described_;
};

// Returns true if the filters of the request pass no id without an unfinished transaction.
bool lists_only_unfinished(const ListTransactionsRequest& request) {
    const auto is_finished = [](std::string_view state) {
        using enum broker::TransactionState;
        return state == transaction_state_name(kEmpty) ||
               state == transaction_state_name(kCommitted) ||
               state == transaction_state_name(kAborted);
    };
    return request.longer_than_ms >= 0 ||
           (!request.states.empty() && std::ranges::none_of(request.states, is_finished));
}

// Returns the state filters that name none of Kafka's transaction states.
std::vector<std::string> unknown_states(std::set<std::string, std::less<>> states) {
    for (const char* known : {"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit",
                              "CompleteAbort", "Dead", "PrepareEpochFence"})
        states.erase(known);
    return {states.begin(), states.end()};
}

// A ListTransactions request in progress.  There can be millions of transactional ids, so it
// examines one slice of them per event-loop iteration.
class TransactionListing : public std::enable_shared_from_this<TransactionListing> {
public:
    TransactionListing(Context context, const ListTransactionsRequest& request, Call call)
        : context_(std::move(context)),
          call_(std::move(call)),
          pattern_(request.pattern.value_or("").empty() ? "\\C*" : *request.pattern),
          states_(request.states.begin(), request.states.end()),
          producers_(request.producer_ids.begin(), request.producer_ids.end()),
          longer_than_ms_(request.longer_than_ms),
          only_unfinished_(lists_only_unfinished(request)) {}

    // Examines the ids that follow `after`, and responds after the last slice.
    void continue_after(const std::string& after) {
        if (context_.alive.expired()) return;
        if (!pattern_.fault().empty())
            return call_.answer(
                ListTransactionsResponse{.error = ErrorCode::kInvalidRegularExpression});
        const broker::TransactionCoordinator& coordinator = *context_.broker.transactions();
        const auto names = coordinator.names_after(after, kRequestSliceIds, only_unfinished_);
        std::vector<ListedTransaction> slice;
        for (const std::string& name : names) add_if_matching(name, slice);
        listed_.append(call_, slice);
        if (names.size() < kRequestSliceIds)
            return listed_.send(call_, ApiKey::kListTransactions, ErrorCode::kNone,
                                unknown_states(states_));
        context_.loop.after_ms(
            1, [self = shared_from_this(), last = names.back()] { self->continue_after(last); });
    }

private:
    // Adds the id to the slice if it passes the filters and the client may describe it.
    void add_if_matching(const std::string& name, std::vector<ListedTransaction>& slice) const {
        const auto found = context_.broker.transactions()->describe(name);
        if (!found || (!states_.empty() && !states_.contains(found->state))) return;
        if (!producers_.empty() && !producers_.contains(found->who.producer)) return;
        if (!call_.asker.sees(Resource::kTransaction, name) || !pattern_.matches(name)) return;
        const std::uint64_t now_ms = context_.loop.wall_ms();
        const std::uint64_t open_ms = now_ms - std::min(now_ms, found->began_ms.value_or(now_ms));
        if (std::cmp_less_equal(open_ms, longer_than_ms_)) return;
        slice.push_back({name, found->who.producer, std::string(found->state)});
    }

    const Context context_;
    Call call_;
    const NamePattern pattern_;
    const std::set<std::string, std::less<>> states_;
    const std::set<std::int64_t> producers_;
    const std::int64_t longer_than_ms_;
    const bool only_unfinished_;
    EncodedArray listed_;
};

// Fills in the last timestamps of one partition's producers.  The partition remembers only where
// each producer's last batch is, so the batches are read, one at a time.  The timestamp stays -1 if
// retention or compaction has removed the batch.
struct TimestampLookup {
    net::Loop& loop;
    std::shared_ptr<broker::PartitionView> partition;
    std::vector<broker::ProducerInfo> producers;
    std::size_t topic_index = 0;  // The position of the partition in the response.
    std::size_t partition_index = 0;
    std::shared_ptr<WaitingAnswer<DescribeProducersResponse>> answer = {};
};

// Reads the last batch of the producer at `index`, and then those of the producers after it.
void read_timestamps(const std::shared_ptr<TimestampLookup>& lookup, std::size_t index,
                     const std::weak_ptr<const void>& alive) {
    if (index == lookup->producers.size() || alive.expired()) return;
    const auto on_fetched = [lookup, index, alive](broker::FetchedBatches fetched) {
        ActiveProducer& producer = lookup->answer->response.topics[lookup->topic_index]
                                       .partitions[lookup->partition_index]
                                       .producers[index];
        broker::BatchCursor cursor(std::move(fetched));
        const auto next = cursor.next();
        const auto batch = next ? *next : std::nullopt;
        if (batch && batch->producer_id() == producer.id) {
            producer.last_timestamp = batch->max_timestamp();
            if (batch->is_transactional()) producer.coordinator_epoch = 0;
        }
        lookup->loop.post([=] { read_timestamps(lookup, index + 1, alive); });
    };
    const Offset from = lookup->producers[index].last_batch_offset;
    if (lookup->partition->is_led_here())
        return lookup->partition->read(from, 1, false, on_fetched);
    const auto read = [from, now_ms = lookup->loop.now_ms()](broker::Partition& replica,
                                                             broker::FetchCallback reply) {
        replica.fetch_as_follower(replica.weak_from_this(), from, 1, {.since_ms = now_ms},
                                  std::move(reply));
    };
    lookup->partition->call(read, broker::FetchCallback(on_fetched));
}

ActiveProducer active_producer(const broker::ProducerInfo& info) {
    ActiveProducer producer{info.id, info.epoch, info.last_sequence};
    if (!info.transaction_from) return producer;
    producer.transaction_from = broker::client_offset(*info.transaction_from);
    producer.coordinator_epoch = 0;  // All markers have it, and a request to abort needs one.
    return producer;
}

void list_producers(const std::shared_ptr<TimestampLookup>& lookup,
                    const std::weak_ptr<const void>& alive) {
    using Producers = std::vector<broker::ProducerInfo>;
    broker::ProducersCallback on_listed = [=](Result<Producers>&& producers) {
        PartitionProducers& out = lookup->answer->response.topics[lookup->topic_index]
                                      .partitions[lookup->partition_index];
        if (!producers) {
            out.error = read_error(producers.error());
            return;
        }
        lookup->producers = *std::move(producers);
        for (const broker::ProducerInfo& info : lookup->producers)
            out.producers.push_back(active_producer(info));
        read_timestamps(lookup, 0, alive);
    };
    lookup->partition->call(&broker::Partition::list_producers, std::move(on_listed));
}

// Requires ALTER or CLUSTER_ACTION on the cluster, as in Kafka.  A denial is logged only if the
// principal has neither.
bool may_write_markers(const Asker& asker) {
    const std::int32_t cluster_action = 1 << static_cast<int>(Operation::kClusterAction);
    return (asker.operations_on(Resource::kCluster) & cluster_action) != 0 ||
           asker.may(Operation::kAlter, Resource::kCluster);
}

// Returns the reason to reject the marker in this partition, or kNone.
ErrorCode check_marker(const Context& context, const TxnMarker& marker,
                       const broker::TopicPartition& place) {
    // Kafka's coordinators commit with this request.  Walrus's coordinator does not use it, and a
    // commit in one partition alone would break atomicity.
    if (marker.commits) return ErrorCode::kInvalidRequest;
    if (context.broker.find(place.topic, place.partition) == nullptr)
        return ErrorCode::kUnknownTopicOrPartition;
    return context.broker.transactions() == nullptr ? ErrorCode::kNotLeaderOrFollower
                                                    : ErrorCode::kNone;
}

}  // namespace

void init_transactions(const Context& context, InitProducerIdRequest request, Call call) {
    const ErrorCode refusal = check_transactor(context, call.asker, *request.transactional_id);
    if (refusal != ErrorCode::kNone) return call.answer(InitProducerIdResponse{.error = refusal});
    context.broker.transactions()->init(
        {*request.transactional_id, request.producer_id, request.producer_epoch},
        request.transaction_timeout_ms,
        [call = share(std::move(call))](ErrorCode error, const broker::Transactor& who) {
            call->answer(InitProducerIdResponse{.error = in_words_of(call->version >= 4, error),
                                                .producer_id = who.producer,
                                                .producer_epoch = who.epoch});
        });
}

void handle(const Context& context, AddPartitionsToTxnRequest request, Call call) {
    const std::int16_t version = call.version;
    const auto answer = make_waiting_answer<AddPartitionsToTxnResponse>(std::move(call));
    const auto add = [&](const AddedTransaction& asked, PartitionErrors& errors) {
        add_partitions(context, answer->asker(), asked, errors,
                       [answer, version, &errors](ErrorCode error, const broker::Transactor&) {
                           set_errors(errors, in_words_of(version >= 2, error));
                       });
    };
    if (version <= 3) return add(request.transaction, answer->response.topics);
    std::vector<AddedTransactionResult>& results = answer->response.transactions;
    results.reserve(request.transactions.size());
    for (const AddedTransaction& asked : request.transactions) {
        results.push_back({asked.transactional_id});
        add(asked, results.back().topics);
    }
}

void handle(const Context& context, AddOffsetsToTxnRequest request, Call call) {
    const ErrorCode refusal = check_group_transactor(context, call.asker, request);
    if (refusal != ErrorCode::kNone) return call.answer(AddOffsetsToTxnResponse{.error = refusal});
    context.broker.transactions()->add_group(
        transactor(request), request.group_id,
        answer_with_error<AddOffsetsToTxnResponse>(std::move(call)));
}

void handle(const Context& context, TxnOffsetCommitRequest request, Call call) {
    const ErrorCode refusal = check_group_transactor(context, call.asker, request);
    const broker::MemberIdentity member = identity(request);
    name_topics(context.broker, call.version, request.topics, kTxnOffsetsByTopicId);
    const bool has_kip_1319 = call.version >= kTxnOffsetsByTopicId;
    const bool adds_group = call.version >= kFirstVersionOfKip890;
    const bool knows_abortable = call.version == kFirstVersionOfKip890 - 1;
    const auto answer = make_waiting_answer<TxnOffsetCommitResponse>(std::move(call));
    const auto offsets = check_offsets(context, answer->asker(), refusal, request.topics,
                                       answer->response.topics, has_kip_1319);
    if (offsets.empty()) return;
    const auto check_member = [context, member, offsets, has_kip_1319] {
        if (context.alive.expired()) return ErrorCode::kCoordinatorNotAvailable;
        const ErrorCode error = is_share_group(context, member.group)
                                    ? ErrorCode::kGroupIdNotFound
                                    : context.groups.check_transactional_commit(member, offsets);
        const bool is_new_error =
            error == ErrorCode::kStaleMemberEpoch || error == ErrorCode::kGroupIdNotFound;
        return is_new_error && !has_kip_1319 ? ErrorCode::kIllegalGeneration : error;
    };
    if (const ErrorCode error = check_member(); error != ErrorCode::kNone)
        return set_errors(answer->response.topics, error);
    const auto respond = [answer, knows_abortable](ErrorCode error) {
        if (error == ErrorCode::kInvalidTxnState && knows_abortable)
            error = ErrorCode::kTransactionAbortable;
        if (error == ErrorCode::kConcurrentTransactions)
            error = ErrorCode::kCoordinatorLoadInProgress;
        set_errors(answer->response.topics, in_words_of(false, error));
    };
    context.offsets.commit_in_transaction(
        {transactor(request), member.group, offsets, adds_group, check_member, respond});
}

void handle(const Context& context, EndTxnRequest request, Call call) {
    const ErrorCode refusal = check_transactor(context, call.asker, request.transactional_id);
    if (refusal != ErrorCode::kNone) return call.answer(EndTxnResponse{.error = refusal});
    if (call.version >= kFirstVersionOfKip890)
        return context.broker.transactions()->end_epoch(
            transactor(request), request.commits,
            [call = share(std::move(call))](ErrorCode error, const broker::Transactor& next) {
                call->answer(EndTxnResponse{
                    .error = error, .producer_id = next.producer, .producer_epoch = next.epoch});
            });
    context.broker.transactions()->end(transactor(request), request.commits,
                                       answer_with_error<EndTxnResponse>(std::move(call)));
}

void handle(const Context& context, DescribeTransactionsRequest request, Call call) {
    std::make_shared<TransactionDescribing>(context, std::move(request.transactional_ids),
                                            std::move(call))
        ->continue_at(0);
}

// Every broker is asked, and each tells those that it coordinates.
void handle(const Context& context, ListTransactionsRequest request, Call call) {
    if (request.states.size() == 1 &&
        (request.states[0] == kHoldCommits || request.states[0] == kReleaseCommits))
        return hold_commits(context, request, std::move(call));
    if (request.states.size() == 1 && request.states[0] == kTakeCut)
        return take_standby_cut(context, request, std::move(call));
    ErrorCode error = context.groups.listing_refusal();
    if (error == ErrorCode::kNone && context.broker.transactions() != nullptr &&
        !context.broker.transactions()->knows_all_ids())
        error = ErrorCode::kCoordinatorLoadInProgress;
    if (error == ErrorCode::kNotCoordinator || context.broker.transactions() == nullptr)
        return call.answer(ListTransactionsResponse{
            .unknown_states = unknown_states({request.states.begin(), request.states.end()})});
    if (error != ErrorCode::kNone) return call.answer(ListTransactionsResponse{.error = error});
    std::make_shared<TransactionListing>(context, request, std::move(call))->continue_after("");
}

void handle(const Context& context, DescribeProducersRequest request, Call call) {
    const auto answer = make_waiting_answer<DescribeProducersResponse>(std::move(call));
    std::vector<TopicProducers>& topics = answer->response.topics;
    std::set<std::pair<std::string_view, std::int32_t>> seen;
    for (const TopicPartitions& topic : request.topics) {
        topics.push_back({topic.name});
        for (const std::int32_t index : topic.partitions) {
            if (!seen.emplace(topic.name, index).second) continue;
            PartitionProducers& out = topics.back().partitions.emplace_back();
            out.index = index;
            broker::PartitionView* const partition = context.broker.find(topic.name, index);
            if (!answer->asker().may(Operation::kRead, Resource::kTopic, topic.name))
                out.error = ErrorCode::kTopicAuthorizationFailed;
            else if (partition == nullptr)
                out.error = ErrorCode::kUnknownTopicOrPartition;
            if (out.error != ErrorCode::kNone) continue;
            list_producers(std::make_shared<TimestampLookup>(
                               TimestampLookup{context.loop,
                                               partition->kept(),
                                               {},
                                               topics.size() - 1,
                                               topics.back().partitions.size() - 1,
                                               answer}),
                           context.alive);
        }
    }
}

void handle(const Context& context, WriteTxnMarkersRequest request, Call call) {
    const bool is_allowed = may_write_markers(call.asker);
    const auto answer = make_waiting_answer<WriteTxnMarkersResponse>(std::move(call));
    // The callbacks hold references into the response, so none of its lists may reallocate.
    answer->response.markers.reserve(request.markers.size());
    for (const TxnMarker& marker : request.markers) {
        TxnMarkerResult& result = answer->response.markers.emplace_back();
        result.producer_id = marker.producer_id;
        result.topics.reserve(marker.topics.size());
        for (const TopicPartitions& topic : marker.topics) {
            result.topics.push_back({.name = topic.name});
            auto& partitions = result.topics.back().partitions;
            partitions.reserve(topic.partitions.size());
            for (const std::int32_t index : topic.partitions) {
                const broker::TopicPartition place{topic.name, index};
                partitions.push_back({index, is_allowed ? check_marker(context, marker, place)
                                                        : ErrorCode::kClusterAuthorizationFailed});
                ErrorCode& error = partitions.back().error;
                if (error != ErrorCode::kNone) continue;
                context.broker.transactions()->abort_in_partition(
                    {.producer = marker.producer_id, .epoch = marker.producer_epoch}, place,
                    [answer, &error](ErrorCode outcome) { error = outcome; });
            }
        }
    }
}

}  // namespace walrus::node::kafka
