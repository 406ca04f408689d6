#include "walrus/broker/topics/topic_finisher.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/broker/topics/pending_change.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/segments/health/cluster_health.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kFinisherTickMs = 50;
constexpr std::size_t kConcurrentTopicSlices = 8;

}  // namespace

void TopicFinisher::update(cluster::TopicId topic) {
    if (!work_.contains(topic) && has_reached(topic, Goal::kGrown)) return;
    track(topic);
}

void TopicFinisher::await(cluster::TopicId topic, Goal goal, StatusCallback done) {
    if (core_.is_closed) return done(broker_closed());
    if (has_reached(topic, goal)) return done({});
    track(topic).waiters.push_back({goal, core_.loop.now_ms(), std::move(done)});
}

void TopicFinisher::close() {
    for (const auto& [id, work] : std::exchange(work_, {}))
        for (const Waiter& waiter : work.waiters) waiter.done(broker_closed());
}

bool TopicFinisher::has_reached(cluster::TopicId topic, Goal goal) const {
    const cluster::Topic* const first = core_.topic(topic);
    if (first == nullptr || goal == Goal::kDeleted) return first == nullptr;
    const cluster::TopicRecord* const record =
        cluster::find_record(core_.state().data(), first->name);
    if (record == nullptr) return !pending_change(first->config);
    return goal == Goal::kConfigured ? record->outdated_count == 0 : record->remaining_work() == 0;
}

TopicFinisher::Work& TopicFinisher::track(cluster::TopicId topic) {
    schedule();
    return work_.try_emplace(topic, Work{.progress_ms = core_.loop.now_ms()}).first->second;
}

void TopicFinisher::schedule() {
    if (std::exchange(is_scheduled_, true)) return;
    core_.later([this] {
        is_scheduled_ = false;
        advance();
    });
}

void TopicFinisher::advance() {
    if (core_.is_closed) return;
    std::vector<std::function<void()>> responses;
    // A topic that waits for its turn makes progress as long as the topics before it do.
    std::uint64_t progress_ms = 0;
    std::size_t position = 0;
    for (auto at = work_.begin(); at != work_.end();) {
        auto& [id, work] = *at;
        progress_ms = std::max(progress_ms, work.progress_ms);
        if (position++ >= kConcurrentTopicSlices) work.progress_ms = progress_ms;
        end_waiters(id, work, responses);
        if (work.in_flight == 0 && work.waiters.empty() && has_reached(id, Goal::kGrown)) {
            at = work_.erase(at);
            continue;
        }
        if (work.in_flight == 0 && slices_in_flight_ < kConcurrentTopicSlices &&
            core_.loop.now_ms() >= work.retry_ms)
            propose_slice(*core_.topic(id), work);
        ++at;
    }
    if (!work_.empty() && !std::exchange(has_timer_, true)) {
        const auto tick = [this] {
            has_timer_ = false;
            advance();
        };
        core_.later(tick, kFinisherTickMs);
    }
    for (const auto& respond : responses) respond();
}

void TopicFinisher::end_waiters(cluster::TopicId topic, Work& work,
                                std::vector<std::function<void()>>& responses) {
    const std::uint64_t now_ms = core_.loop.now_ms();
    const cluster::Topic* const first = core_.topic(topic);
    const cluster::TopicRecord* const record =
        first != nullptr ? cluster::find_record(core_.state().data(), first->name) : nullptr;
    if (record != nullptr &&
        std::exchange(work.remaining, record->remaining_work()) != record->remaining_work())
        work.progress_ms = now_ms;
    std::erase_if(work.waiters, [&](const Waiter& waiter) {
        Status status;
        if (!has_reached(topic, waiter.goal)) {
            if (now_ms < std::max(work.progress_ms, waiter.since_ms) + core_.options.patience_ms)
                return false;
            status =
                Error{Errc::kTimeout,
                      fmt::format(
                          "the change of topic '{}' has made no progress for {} ms, and may still "
                          "finish; run `walrus-cli doctor`, and check the topic before retrying",
                          first->name, core_.options.patience_ms)};
        }
        responses.emplace_back([done = waiter.done, status] { done(status); });
        return true;
    });
}

std::vector<cluster::CommandBody> TopicFinisher::next_slice(const cluster::Topic& first) {
    if (core_.member->controller() != core_.self()) return {};
    const cluster::TopicRecord* const record =
        cluster::find_record(core_.state().data(), first.name);
    if (record == nullptr)
        return pending_change_slice(core_, first, std::bind_front(&TopicFinisher::place_one, this));
    if (record->is_deleting || record->outdated_count > 0)
        return {cluster::ContinueTopic{first.id}};
    // A slice with many replicas for each partition must still fit into a Raft entry.
    const std::uint32_t count =
        cluster::kTopicSlicePartitions * 3 / std::max(3U, first.config.replication_factor);
    cluster::FirstSegments segments =
        place(first.config, record->growth, record->prepared_count, count);
    if (segments.empty()) return {};
    return {cluster::ContinueTopic{first.id, std::move(segments)}};
}

void TopicFinisher::propose_slice(const cluster::Topic& first, Work& work) {
    reached<"the controller continues a topic operation">();
    std::vector<cluster::CommandBody> commands = next_slice(first);
    if (commands.empty()) return;
    work.in_flight = commands.size();
    ++slices_in_flight_;
    const auto on_result = [this, id = first.id](const Result<cluster::CommandResult>& result) {
        if (core_.is_closed) return;
        Work& running = work_.at(id);
        if (!result || !result->applied())
            running.retry_ms = core_.loop.now_ms() + kFinisherTickMs;
        else if (!running.waiters.empty())
            running.progress_ms = core_.loop.now_ms();
        if (--running.in_flight > 0) return;
        --slices_in_flight_;
        schedule();
    };
    for (cluster::CommandBody& command : commands)
        core_.member->propose(std::move(command), on_result);
}

std::optional<cluster::NextSegment> TopicFinisher::place_one(const cluster::TopicConfig& config,
                                                             std::uint64_t spread) {
    const cluster::ClusterData& data = core_.state().data();
    return loads_.count(cluster::place_segment(
        data, {.config = config,
               .spread = spread,
               .wall_ms = core_.loop.wall_ms(),
               .loads = &loads_.at(core_.loop.now_ms() / kFinisherTickMs, data),
               .conditions = core_.cluster_member->health().conditions()}));
}

cluster::FirstSegments TopicFinisher::place(const cluster::TopicConfig& first,
                                            const cluster::TopicGrowth& growth, std::uint32_t from,
                                            std::uint32_t count) {
    cluster::FirstSegments segments;
    for (std::uint32_t index = from; index < std::min(from + count, growth.partition_count);
         ++index) {
        auto segment =
            place_one(cluster::new_partition_config(first, growth, index), growth.spread + index);
        if (!segment) break;
        segments.emplace(index, *std::move(segment));
    }
    return segments;
}

}  // namespace walrus::broker
