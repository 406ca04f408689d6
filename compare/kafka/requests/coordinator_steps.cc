// The actions on committed offsets and on transactional ids.
#include <fmt/format.h>

#include <set>
#include <tuple>

#include "compare/kafka/requests/request_state.h"
#include "walrus/protocol/kafka/group_admin_messages.h"
#include "walrus/protocol/kafka/produce_messages.h"
#include "walrus/protocol/kafka/transaction_messages.h"

namespace walrus::compare {
namespace {

constexpr std::string_view kCommittingGroup = "console-consumer-";

// Calls `visit` with each broker, and repeats that after an error that a retry can cure.
Status on_each_broker(RequestState& state, const harness::StepCall& call,
                      const std::function<Status(ClusterClient&, std::int32_t broker)>& visit) {
    ClusterClient client(state.options, call.topics);
    return client.retry([&]() -> Status {
        const auto brokers = client.brokers();
        if (!brokers) return brokers.error();
        for (const std::int32_t broker : *brokers) {
            const std::uint64_t begin_ns = now_ns();
            WALRUS_RETURN_IF_ERROR(visit(client, broker));
            call.completed(now_ns() - begin_ns, 0);
        }
        return {};
    });
}

// Returns a preparation for run_operations() that looks up the coordinators of a connection's next
// keys together, so that an operation takes one request.  `call` must outlive it.
std::function<void(ClusterClient&, std::uint64_t)> coordinator_prefetch(
    const harness::StepCall& call, std::uint64_t count, bool is_transaction,
    const std::function<std::string(std::uint64_t number)>& key_of) {
    constexpr std::size_t kPrefetchedKeys = 256;
    return [=, &call](ClusterClient& client, std::uint64_t number) {
        if (client.knows_coordinator(key_of(number), is_transaction)) return;
        std::set<std::string> keys;
        while (keys.size() < kPrefetchedKeys && (call.step.repeat || number < count) &&
               keys.insert(key_of(number)).second)
            number += call.step.connections;
        // After a failure, the operation looks up its own key, and its latency shows the outage.
        std::ignore =
            client.look_up_coordinators(std::vector(keys.begin(), keys.end()), is_transaction);
    };
}

}  // namespace

Status run_operations(RequestState& state, const harness::StepCall& call, std::uint64_t count,
                      const std::function<Status(ClusterClient&, std::uint64_t number)>& operation,
                      const std::function<void(ClusterClient&, std::uint64_t number)>& prepare) {
    const std::uint32_t connections = call.step.connections;
    return run_in_parallel(connections, connections, [&](std::uint64_t number) -> Status {
        ClusterClient client(state.options, call.topics);
        for (; (call.step.repeat || number < count) && !call.stop.stop_requested();
             number += connections) {
            if (prepare) prepare(client, number);
            const std::uint64_t begin_ns = now_ns();
            WALRUS_RETURN_IF_ERROR(operation(client, number));
            call.completed(now_ns() - begin_ns, 0);
        }
        return {};
    });
}

Status commit_step(RequestState& state, const harness::StepCall& call) {
    const std::uint64_t groups = call.step.clients > 0 ? call.step.clients : call.step.connections;
    const std::uint64_t count = call.step.count > 0 ? call.step.count : groups;
    if (!call.step.repeat)
        state.committed_groups = std::max(state.committed_groups, std::min(groups, count));
    const auto group_of = [&](std::uint64_t number) {
        return fmt::format("{}{}", kCommittingGroup, number % groups);
    };
    return run_operations(
        state, call, count,
        [&](ClusterClient& client, std::uint64_t number) -> Status {
            kafka::OffsetCommitRequest request{.group_id = group_of(number)};
            for (std::uint32_t partition = 0; partition < request_partitions_of(call); ++partition)
                add_partition(request.topics, call.topics, partition).committed_offset =
                    static_cast<std::int64_t>(number);
            WALRUS_RETURN_IF_ERROR(client.ask_coordinator<kafka::OffsetCommitResponse>(
                request.group_id, false, request, 7));
            return {};
        },
        coordinator_prefetch(call, count, false, group_of));
}

Status administer_groups_step(RequestState& state, const harness::StepCall& call) {
    const bool deletes = call.step.action == harness::StepAction::kDeleteGroups;
    std::set<std::string> found;
    const Status listed_all =
        on_each_broker(state, call, [&](ClusterClient& client, std::int32_t broker) -> Status {
            const auto listed =
                client.ask<kafka::ListGroupsResponse>(broker, kafka::ListGroupsRequest{}, 0);
            if (!listed) return listed.error();
            std::vector<std::string> groups;
            kafka::OffsetFetchRequest offsets;
            for (const kafka::ListedGroup& group : listed->groups) {
                if (!group.group_id.starts_with(kCommittingGroup)) continue;
                groups.push_back(group.group_id);
                offsets.groups.push_back({.group_id = group.group_id});
            }
            if (groups.empty()) return {};
            found.insert(groups.begin(), groups.end());
            if (deletes) {
                const auto deleted = client.ask<kafka::DeleteGroupsResponse>(
                    broker, kafka::DeleteGroupsRequest{groups}, 0);
                if (!deleted) return deleted.error();
                for (const kafka::DeletedGroup& group : deleted->results)
                    WALRUS_RETURN_IF_ERROR(
                        status_of_code(group.error, kafka::ApiKey::kDeleteGroups));
                return {};
            }
            WALRUS_RETURN_IF_ERROR(client.ask<kafka::DescribeGroupsResponse>(
                broker, kafka::DescribeGroupsRequest{groups}, 0));
            const auto fetched = client.ask<kafka::OffsetFetchResponse>(broker, offsets, 8);
            if (!fetched) return fetched.error();
            for (const auto& group : fetched->groups) {
                WALRUS_RETURN_IF_ERROR(status_of_code(group.error, kafka::ApiKey::kOffsetFetch));
                if (group.topics.empty()) found.erase(group.group_id);
            }
            return {};
        });
    if (!listed_all) return listed_all.error();
    const std::uint64_t expected = state.committed_groups;
    if (deletes) state.committed_groups = 0;
    if (found.size() >= expected) return {};
    return Error{Errc::kCorruption,
                 fmt::format("{} groups have committed offsets, but the brokers know only {}",
                             expected, found.size())};
}

Status init_transactions_step(RequestState& state, const harness::StepCall& call) {
    constexpr std::int32_t kOpenTransactionMs = 900'000;  // The longest that brokers accept.
    const std::uint64_t count = std::max<std::uint64_t>(call.step.count, 1);
    // Flink names its ids by sink, task and checkpoint.
    const auto id_of = [](std::uint64_t number) {
        return fmt::format("orders-enrichment-sink-{}-{}", number % 8, number / 8);
    };
    return run_operations(
        state, call, count,
        [&](ClusterClient& client, std::uint64_t number) -> Status {
            const std::string id = id_of(number);
            const auto producer = client.ask_coordinator<kafka::InitProducerIdResponse>(
                id, true, kafka::InitProducerIdRequest{id, kOpenTransactionMs}, 1);
            if (!producer) return producer.error();
            if (number >= call.step.open) return {};
            const kafka::AddOffsetsToTxnRequest request{id, producer->producer_id,
                                                        producer->producer_epoch, "sink"};
            WALRUS_RETURN_IF_ERROR(
                client.ask_coordinator<kafka::AddOffsetsToTxnResponse>(id, true, request, 1));
            return {};
        },
        coordinator_prefetch(call, count, true, id_of));
}

Status describe_transactions_step(RequestState& state, const harness::StepCall& call) {
    constexpr std::size_t kMaxDescribedIds = 100'000;  // walrusd's limit for one request.
    return on_each_broker(state, call, [](ClusterClient& client, std::int32_t broker) -> Status {
        const auto listed = client.ask<kafka::ListTransactionsResponse>(
            broker, kafka::ListTransactionsRequest{}, 0);
        if (!listed) return listed.error();
        kafka::DescribeTransactionsRequest request;
        for (const kafka::ListedTransaction& transaction : listed->transactions)
            if (request.transactional_ids.size() < kMaxDescribedIds)
                request.transactional_ids.push_back(transaction.transactional_id);
        WALRUS_RETURN_IF_ERROR(client.ask<kafka::DescribeTransactionsResponse>(broker, request, 0));
        return {};
    });
}

}  // namespace walrus::compare
