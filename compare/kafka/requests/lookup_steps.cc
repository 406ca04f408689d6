// The actions metadata and search-by-time.
#include <fmt/format.h>

#include <algorithm>

#include "compare/kafka/requests/request_state.h"
#include "walrus/base/random.h"
#include "walrus/protocol/kafka/cluster_messages.h"
#include "walrus/protocol/kafka/log_messages.h"

namespace walrus::compare {
namespace {

// Asks for each partition's first record at or after `time_ms`.  Fails with kCorruption if a broker
// returns an older record, or none although it has acknowledged one.
Status search_partitions(const RequestState& state, const harness::StepCall& call,
                         ClusterClient& client, std::int64_t time_ms) {
    std::map<std::int32_t, kafka::ListOffsetsRequest> requests;
    for (std::uint32_t partition = 0; partition < partitions_of(call); ++partition) {
        const auto leader = client.leader(partition);
        if (!leader) return leader.error();
        add_partition(requests[*leader].topics, call.topics, partition).timestamp = time_ms;
    }
    for (const auto& [broker, request] : requests) {
        const auto response = client.ask<kafka::ListOffsetsResponse>(broker, request, 2);
        if (!response) return response.error();
        for (const auto& topic : response->topics)
            for (const auto& found : topic.partitions) {
                const auto number = partition_number(call.topics, topic.name, found.index);
                if (!number) return number.error();
                if (found.offset < 0 ? state.latest_ms[*number] < time_ms
                                     : found.timestamp >= time_ms)
                    continue;
                return Error{
                    Errc::kCorruption,
                    fmt::format("a search of {}-{} for time {} returned offset {} with time {}",
                                topic.name, found.index, time_ms, found.offset, found.timestamp)};
            }
    }
    return {};
}

}  // namespace

Status metadata_step(RequestState& state, const harness::StepCall& call) {
    kafka::MetadataRequest request{.allow_auto_topic_creation = false};
    request.topics.emplace();
    for (const std::string& name : call.topics.names) request.topics->push_back({.name = name});
    const auto describe = [&](ClusterClient& client, std::uint64_t number) {
        return client.retry([&]() -> Status {
            const auto brokers = client.brokers();
            if (!brokers) return brokers.error();
            const auto response = client.ask<kafka::MetadataResponse>(
                (*brokers)[number % brokers->size()], request, client::kLibraryMetadataVersion);
            if (!response) return response.error();
            std::size_t partitions = 0;
            for (const auto& topic : response->topics) partitions += topic.partitions.size();
            if (partitions == call.topics.partition_count()) return {};
            return Error{Errc::kNotLeader, fmt::format("the metadata lists {} of {} partitions",
                                                       partitions, call.topics.partition_count())};
        });
    };
    return run_operations(state, call, std::max<std::uint64_t>(call.step.count, 1), describe);
}

Status search_by_time_step(RequestState& state, const harness::StepCall& call) {
    if (state.earliest_ms == 0)
        return Error{Errc::kInvalidArgument, "search-by-time needs an earlier step produce"};
    std::int64_t span_ms = 0;
    for (const auto& latest_ms : state.latest_ms)
        span_ms = std::max(span_ms, latest_ms - state.earliest_ms);
    const auto search = [&](ClusterClient& client, std::uint64_t number) {
        const auto age_ms = static_cast<std::int64_t>(
            SeededRandom(number).below(static_cast<std::uint64_t>(span_ms) + 1));
        return client.retry(
            [&] { return search_partitions(state, call, client, state.earliest_ms + age_ms); });
    };
    return run_operations(state, call, std::max<std::uint64_t>(call.step.count, 1), search);
}

}  // namespace walrus::compare
