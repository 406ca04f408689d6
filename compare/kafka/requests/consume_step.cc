// The action consume, the consumers of a produce step, and the final check of the offsets.
#include <fmt/format.h>

#include "compare/kafka/requests/request_state.h"
#include "walrus/protocol/kafka/fetch_messages.h"
#include "walrus/protocol/kafka/log_messages.h"
#include "walrus/records/record_batch.h"

namespace walrus::compare {
namespace {

// Reads batches without decompressing them, with one fetch session on each broker.
class BatchConsumer {
public:
    BatchConsumer(RequestState& state, const harness::StepCall& call,
                  std::vector<std::int64_t> offsets)
        : state_(state),
          call_(call),
          client_(state.options, call.topics),
          offsets_(std::move(offsets)) {}

    Status run(const std::atomic<bool>& is_growing) {
        std::uint64_t progress_ns = now_ns();
        std::uint64_t total_bytes = 0;
        for (std::uint64_t fetches = 0; is_growing || !has_caught_up();) {
            const std::uint64_t begin_ns = now_ns();
            bytes_ = 0;
            WALRUS_RETURN_IF_ERROR(client_.retry([this] {
                Status fetched = fetch();
                if (!fetched) sessions_.clear();
                return fetched;
            }));
            call_.completed(now_ns() - begin_ns, bytes_);
            if (++fetches == call_.step.count) break;
            if (call_.step.repeat && call_.step.action == harness::StepAction::kConsume) {
                if (call_.stop.stop_requested()) break;
                if (has_caught_up()) start_over();
            }
            total_bytes += bytes_;
            if (call_.step.max_bytes > 0 && total_bytes >= call_.step.max_bytes) break;
            if (bytes_ > 0 || is_growing) progress_ns = now_ns();
            if (now_ns() < progress_ns + std::uint64_t{kRequestTimeoutMs} * 1'000'000) continue;
            return Error{Errc::kTimeout,
                         "a consumer received nothing for two minutes, although acknowledged "
                         "records are left"};
        }
        return {};
    }

private:
    struct Session {
        std::int32_t id = 0;
        std::int32_t epoch = 0;
        std::vector<std::uint32_t> partitions = {};
        std::vector<std::uint32_t> advanced = {};  // An incremental fetch lists only these.
    };

    bool has_caught_up() const {
        for (std::uint32_t i = 0; i < partitions_of(call_); ++i)
            if (offsets_[i] < state_.ends[i]) return false;
        return true;
    }

    // Makes the next fetch read every partition from its start, in the same sessions.
    void start_over() {
        offsets_.assign(offsets_.size(), 0);
        for (auto& [broker, session] : sessions_) session.advanced = session.partitions;
    }

    Status open_sessions() {
        for (std::uint32_t partition = 0; partition < partitions_of(call_); ++partition) {
            const auto leader = client_.leader(partition);
            if (!leader) return leader.error();
            const auto preferred = preferred_.find(partition);
            sessions_[preferred == preferred_.end() ? *leader : preferred->second]
                .partitions.push_back(partition);
        }
        preferred_.clear();
        return {};
    }

    // Sends one request to each broker, and takes the responses.
    Status fetch() {
        if (sessions_.empty()) WALRUS_RETURN_IF_ERROR(open_sessions());
        std::vector<std::pair<client::KafkaLink*, Session*>> waiting;
        for (auto& [broker, session] : sessions_) {
            // The wait is short, because the last empty fetch adds to the step's time.
            kafka::FetchRequest request{.max_wait_ms = 20,
                                        .min_bytes = 1,
                                        .max_bytes = 50 << 20,
                                        .session_id = session.id,
                                        .session_epoch = session.epoch,
                                        .rack_id = call_.step.rack};
            for (const std::uint32_t partition :
                 session.epoch == 0 ? session.partitions : session.advanced) {
                auto& entry = add_partition(request.topics, call_.topics, partition);
                entry.fetch_offset = offsets_[partition];
                entry.max_bytes = 1 << 20;
            }
            const auto link = client_.link(broker);
            const Status sent = link ? (*link)->send(request, 11) : link.error();
            if (!sent) return Error{Errc::kNotLeader, sent.error().message};
            waiting.emplace_back(*link, &session);
        }
        if (call_.step.pause_ns > 0)
            harness::machine_clock().wait_until(now_ns() + call_.step.pause_ns);
        for (const auto& [link, session] : waiting) {
            const auto response = link->receive<kafka::FetchResponse>();
            if (!response) return Error{Errc::kNotLeader, response.error().message};
            WALRUS_RETURN_IF_ERROR(status_of_response(*response));
            WALRUS_RETURN_IF_ERROR(take(*response, *session));
        }
        if (preferred_.empty()) return {};
        // The partitions that were not redirected stay with their brokers.
        for (const auto& [broker, session] : std::exchange(sessions_, {}))
            for (const std::uint32_t partition : session.partitions)
                preferred_.try_emplace(partition, broker);
        return {};
    }

    Status take(const kafka::FetchResponse& response, Session& session) {
        session.id = response.session_id;
        session.epoch = session.id == 0 ? 0 : session.epoch + 1;
        session.advanced.clear();
        for (const auto& topic : response.topics)
            for (const auto& partition : topic.partitions) {
                const auto number = partition_number(call_.topics, topic.name, partition.index);
                if (!number) return number.error();
                if (partition.preferred_read_replica >= 0)
                    preferred_[*number] = partition.preferred_read_replica;
                std::int64_t& offset = offsets_[*number];
                const std::int64_t before = offset;
                for (Bytes rest = partition.records.value_or(Bytes{}); !rest.empty();) {
                    const auto batch = records::RecordBatchView::parse(rest);
                    if (!batch) break;  // Kafka can end a response in the middle of a batch.
                    if (batch->base_offset() != offset) {
                        return Error{
                            Errc::kCorruption,
                            fmt::format("{}-{} returned offset {} where {} was next", topic.name,
                                        partition.index, batch->base_offset(), offset)};
                    }
                    offset += batch->offset_count();
                    bytes_ += batch->size_bytes();
                    rest = rest.subspan(batch->size_bytes());
                }
                if (call_.fetched) call_.fetched(static_cast<std::uint64_t>(offset - before));
                if (offset != before) session.advanced.push_back(*number);
            }
        return {};
    }

    RequestState& state_;
    const harness::StepCall& call_;
    ClusterClient client_;
    std::vector<std::int64_t> offsets_;
    std::map<std::int32_t, Session> sessions_;         // By broker.
    std::map<std::uint32_t, std::int32_t> preferred_;  // For the next sessions, by partition.
    std::uint64_t bytes_ = 0;
};

}  // namespace

Status follow_partitions(RequestState& state, const harness::StepCall& call,
                         std::vector<std::int64_t> offsets, const std::atomic<bool>& is_growing) {
    return BatchConsumer(state, call, std::move(offsets)).run(is_growing);
}

Status consume_step(RequestState& state, const harness::StepCall& call) {
    const std::atomic<bool> is_growing = false;
    return run_in_parallel(call.step.connections, call.step.connections, [&](std::uint64_t) {
        return follow_partitions(state, call, std::vector<std::int64_t>(state.ends.size()),
                                 is_growing);
    });
}

Status check_partition_ends(RequestState& state, const harness::TopicSet& topics) {
    ClusterClient client(state.options, topics);
    const std::uint64_t begin_ns = now_ns();
    // A new leader may briefly report an old end offset, so only a lasting shortfall is a loss.
    constexpr std::uint64_t kShortfallNs = 10'000'000'000;
    return client.retry([&]() -> Status {
        std::map<std::int32_t, kafka::ListOffsetsRequest> requests;
        for (std::uint32_t partition = 0; partition < state.ends.size(); ++partition) {
            const auto leader = client.leader(partition);
            if (!leader) return leader.error();
            add_partition(requests[*leader].topics, topics, partition).timestamp = -1;
        }
        for (const auto& [broker, request] : requests) {
            const auto response = client.ask<kafka::ListOffsetsResponse>(broker, request, 2);
            if (!response) return response.error();
            for (const auto& topic : response->topics)
                for (const auto& partition : topic.partitions) {
                    const auto number = partition_number(topics, topic.name, partition.index);
                    if (!number) return number.error();
                    const std::int64_t end =
                        std::max<std::int64_t>(state.ends[*number], state.acknowledged[*number]);
                    if (partition.offset >= end) continue;
                    return Error{
                        now_ns() < begin_ns + kShortfallNs ? Errc::kNotLeader : Errc::kCorruption,
                        fmt::format("{}-{} ends at offset {}, but its acknowledged records need {}",
                                    topic.name, partition.index, partition.offset, end)};
                }
        }
        return {};
    });
}

}  // namespace walrus::compare
