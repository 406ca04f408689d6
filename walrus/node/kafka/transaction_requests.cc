// What transactional producers ask of their coordinator, and what tools ask about them.
#include <algorithm>
#include <set>
#include <utility>

#include "walrus/broker/transactions/transactions.h"
#include "walrus/node/kafka/commits.h"
#include "walrus/node/kafka/name_pattern.h"
#include "walrus/node/kafka/waiting_answer.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

broker::Transactor transactor(const auto& request) {
    return {request.transactional_id, request.producer_id, request.producer_epoch};
}

// kNone: the client may do that with this transactional id, and here.
ErrorCode check_transactor(const Context& context, const Asker& asker, const std::string& name,
                           Operation operation = Operation::kWrite) {
    if (!asker.may(operation, Resource::kTransaction, name))
        return ErrorCode::kTransactionalIdAuthorizationFailed;
    return context.broker.transactions() == nullptr ? ErrorCode::kCoordinatorNotAvailable
                                                    : context.groups.refusal();
}

ErrorCode check_group_transactor(const Context& context, const Asker& asker, const auto& request) {
    const ErrorCode error = check_transactor(context, asker, request.transactional_id);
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
broker::Transactions::Done answer_with_error(Call call) {
    return [call = share(std::move(call))](ErrorCode error, const broker::Transactor&) {
        call->answer(Response{.error = in_words_of(call->version >= 2, error)});
    };
}

// All of them or none.  `errors` lasts as long as `done`.
void add_partitions(const Context& context, const Asker& asker, const AddedTransaction& asked,
                    PartitionErrors& errors, broker::Transactions::Done done) {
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
    if (error != ErrorCode::kNone) return {error, name};
    const auto found = context.broker.transactions()->describe(name);
    if (!found) return {ErrorCode::kTransactionalIdNotFound, name};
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

PartitionProducers producers_of(const Context& context, const Asker& asker,
                                const std::string& topic, std::int32_t index) {
    if (!asker.may(Operation::kRead, Resource::kTopic, topic))
        return {index, ErrorCode::kTopicAuthorizationFailed};
    const broker::Partition* const partition = context.broker.find(topic, index);
    if (partition == nullptr) return {index, ErrorCode::kUnknownTopicOrPartition};
    const auto producers = partition->producers();
    if (!producers) return {index, read_error(producers.error())};
    PartitionProducers out{index};
    for (const broker::ProducerInfo& each : *producers) {
        out.producers.push_back({each.id, each.epoch, each.last_sequence});
        if (each.transaction_from)
            out.producers.back().transaction_from = broker::client_offset(*each.transaction_from);
    }
    return out;
}

// Who may not hold commits back still learns whether there was one.
void hold_commits(const Context& context, bool holds, Call call) {
    constexpr std::uint64_t kHoldMs = 10'000;
    broker::Transactions* const transactions = context.broker.transactions();
    if (transactions == nullptr) return call.answer(ListTransactionsResponse{});
    std::optional<std::uint64_t> hold_ms;
    if (call.asker.may(Operation::kAlter, Resource::kCluster)) hold_ms = holds ? kHoldMs : 0;
    transactions->hold_commits(
        hold_ms, [call = share(std::move(call))](ErrorCode error, std::uint64_t stamp) {
            call->answer(ListTransactionsResponse{.error = error,
                                                  .unknown_states = {std::to_string(stamp)}});
        });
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
    context.broker.transactions()->add(transactor(request), {},
                                       answer_with_error<AddOffsetsToTxnResponse>(std::move(call)));
}

void handle(const Context& context, TxnOffsetCommitRequest request, Call call) {
    ErrorCode refusal = check_group_transactor(context, call.asker, request);
    const broker::MemberIdentity member = identity(request);
    if (refusal == ErrorCode::kNone) refusal = context.groups.check_transactional_commit(member);
    const auto answer = make_waiting_answer<TxnOffsetCommitResponse>(std::move(call));
    const auto offsets =
        check_offsets(context, answer->asker(), refusal, request.topics, answer->response.topics);
    if (offsets.empty()) return;
    context.broker.transactions()->add_offsets(
        transactor(request), member.group, offsets,
        [answer](ErrorCode error, const broker::Transactor&) {
            if (error == ErrorCode::kConcurrentTransactions)
                error = ErrorCode::kCoordinatorLoadInProgress;
            set_errors(answer->response.topics, in_words_of(false, error));
        });
}

void handle(const Context& context, EndTxnRequest request, Call call) {
    const ErrorCode refusal = check_transactor(context, call.asker, request.transactional_id);
    if (refusal != ErrorCode::kNone) return call.answer(EndTxnResponse{.error = refusal});
    context.broker.transactions()->end(transactor(request), request.commits,
                                       answer_with_error<EndTxnResponse>(std::move(call)));
}

void handle(const Context& context, DescribeTransactionsRequest request, Call call) {
    DescribeTransactionsResponse response;
    for (const std::string& name :
         std::set(request.transactional_ids.begin(), request.transactional_ids.end()))
        response.transactions.push_back(describe_transaction(context, call.asker, name));
    call.answer(response);
}

// Every broker is asked, and each tells those that it coordinates.
void handle(const Context& context, ListTransactionsRequest request, Call call) {
    if (request.states.size() == 1 &&
        (request.states[0] == kHoldCommits || request.states[0] == kReleaseCommits))
        return hold_commits(context, request.states[0] == kHoldCommits, std::move(call));
    ListTransactionsResponse response{.error = context.groups.refusal()};
    const broker::Transactions* const transactions = context.broker.transactions();
    if (response.error == ErrorCode::kNotCoordinator || transactions == nullptr)
        return call.answer(ListTransactionsResponse{});
    const NamePattern pattern(request.pattern.value_or("").empty() ? "\\C*" : *request.pattern);
    if (!pattern.fault().empty()) response.error = ErrorCode::kInvalidRegularExpression;
    if (response.error != ErrorCode::kNone) return call.answer(response);

    const std::set<std::string_view> states(request.states.begin(), request.states.end());
    const std::set producers(request.producer_ids.begin(), request.producer_ids.end());
    for (std::string& name : transactions->names()) {
        const auto found = transactions->describe(name);
        if (!found || !call.asker.sees(Resource::kTransaction, name) || !pattern.matches(name))
            continue;
        if (!states.empty() && !states.contains(found->state)) continue;
        if (!producers.empty() && !producers.contains(found->who.producer)) continue;
        const std::uint64_t now_ms = context.loop.wall_ms();
        if (std::cmp_less_equal(now_ms - std::min(now_ms, found->began_ms.value_or(now_ms)),
                                request.longer_than_ms))
            continue;
        response.transactions.push_back(
            {std::move(name), found->who.producer, std::string(found->state)});
    }
    call.answer(response);
}

void handle(const Context& context, DescribeProducersRequest request, Call call) {
    DescribeProducersResponse response;
    std::set<std::pair<std::string_view, std::int32_t>> seen;
    for (const TopicPartitions& topic : request.topics) {
        response.topics.push_back({topic.name});
        for (const std::int32_t index : topic.partitions)
            if (seen.emplace(topic.name, index).second)
                response.topics.back().partitions.push_back(
                    producers_of(context, call.asker, topic.name, index));
    }
    call.answer(response);
}

}  // namespace walrus::node::kafka
