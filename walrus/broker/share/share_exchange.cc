#include "walrus/broker/share/share_exchange.h"

#include <algorithm>
#include <utility>

namespace walrus::broker {
namespace {

using protocol::kafka::AcknowledgeType;

constexpr std::size_t kMaxShareCandidates = 64;
// A fetch waits this long for records that exist, even if it asked for a shorter wait.
constexpr std::uint64_t kMinPreparationMs = 500;
// Once one partition is ready, the others delay the response only this long.
constexpr std::uint64_t kStragglerMs = 20;
// A fetch checks this often whether the metadata of its group has arrived.
constexpr std::uint64_t kUnknownGroupPollMs = 20;

bool is_well_formed(DeliveryWindow::Acknowledgements batches, bool is_renewal) {
    const AcknowledgeType last_type =
        is_renewal ? AcknowledgeType::kRenew : AcknowledgeType::kReject;
    const auto is_known = [&](AcknowledgeType type) {
        return type >= AcknowledgeType::kGap && type <= last_type;
    };
    std::int64_t previous = -1;
    for (const protocol::kafka::AcknowledgementBatch& batch : batches) {
        if (batch.first_offset <= std::exchange(previous, batch.last_offset) ||
            batch.last_offset < batch.first_offset || batch.types.empty() ||
            !std::ranges::all_of(batch.types, is_known) ||
            (batch.types.size() > 1 &&
             batch.last_offset - batch.first_offset != std::ssize(batch.types) - 1))
            return false;
    }
    return true;
}

// Splits the ranges of first deliveries at the first batch after each `batch_size` offsets.
std::vector<protocol::kafka::AcquiredRecords> split_by_batch_size(
    const std::vector<protocol::kafka::AcquiredRecords>& ranges, const BatchRun& run,
    std::int32_t batch_size) {
    std::vector<protocol::kafka::AcquiredRecords> parts;
    for (protocol::kafka::AcquiredRecords rest : ranges) {
        while (rest.delivery_count == 1 && batch_size > 0) {
            const BatchRun::Batch* const last =
                run.find(Offset{static_cast<std::uint64_t>(rest.first_offset + batch_size - 1)});
            if (last == nullptr || client_offset(last->end) > rest.last_offset) break;
            parts.push_back({rest.first_offset, client_offset(last->end) - 1, 1});
            rest.first_offset = client_offset(last->end);
        }
        parts.push_back(rest);
    }
    return parts;
}

}  // namespace

ShareExchange::ShareExchange(ShareContext& context, ShareSessions& sessions,
                             std::shared_ptr<ShareSession> session, ShareRequest request,
                             ShareCallback done)
    : context_(context),
      sessions_(sessions),
      session_(std::move(session)),
      request_(std::move(request)),
      number_(++context.last_request),
      done_(std::move(done)) {}

void ShareExchange::start() {
    const protocol::kafka::ShareFetchRequest& asked = request_.fetch;
    const cluster::Index version =
        context_.core.state().note(group_configs_note(session_->group)).version;
    if (std::exchange(session_->config_version, version) != version)
        session_->lock_ms = context_.config_of(session_->group).lock_ms;
    result_.lock_ms = session_->lock_ms;
    for (const protocol::kafka::ShareRequestTopic& topic : asked.topics) {
        for (const protocol::kafka::ShareRequestPartition& part : topic.partitions) {
            const SharePartitionId id(topic.id, part.index);
            result_.partitions.try_emplace(id);
            if (request_.is_fetch) session_->partitions.try_emplace(id);
            if (!part.acknowledgements.empty()) acknowledge(id, part.acknowledgements);
        }
    }
    for (const protocol::kafka::HeldTopic& topic : asked.forgotten)
        for (const std::int32_t index : topic.partitions)
            session_->partitions.erase({topic.id, index});
    is_fetching_ = asked.max_records > 0 && asked.max_bytes > 0 && !session_->partitions.empty() &&
                   asked.session_epoch != protocol::kafka::kClosesShareSession;
    if (is_fetching_) {
        demand_ = {session_->owner, static_cast<std::uint64_t>(asked.max_records),
                   static_cast<std::uint64_t>(asked.max_bytes),
                   asked.acquire_mode == protocol::kafka::ShareAcquireMode::kRecordLimit};
        deadline_ms_ = context_.core.loop.now_ms() +
                       static_cast<std::uint64_t>(std::max(asked.max_wait_ms, 0));
        fetch();
    }
    --unconfirmed_;
    respond_if_complete();
}

ShareExchange::ErrorCode ShareExchange::resolve(const SharePartitionId& id,
                                                std::shared_ptr<SharePartition>& partition) {
    if (!context_.is_open()) return ErrorCode::kNotLeaderOrFollower;
    if (partition != nullptr && !partition->check()) partition = nullptr;
    const std::string* const name =
        partition != nullptr ? &partition->place().name : context_.broker.topic_name(id.first);
    if (name == nullptr) return ErrorCode::kUnknownTopicId;
    if (request_.may_read && !request_.may_read(*name)) return ErrorCode::kTopicAuthorizationFailed;
    if (partition != nullptr) return ErrorCode::kNone;
    const cluster::Topic* const topic =
        id.second < 0 ? nullptr : context_.core.find(*name, id.second);
    if (topic == nullptr) return ErrorCode::kUnknownTopicOrPartition;
    if (!context_.core.leads(*topic)) return ErrorCode::kNotLeaderOrFollower;
    partition = sessions_.open(session_->group, topic->id);
    return ErrorCode::kNone;
}

SharePartitionResult& ShareExchange::result_of(const SharePartitionId& id, ErrorCode error) {
    SharePartitionResult& result = result_.partitions[id];
    if (error != ErrorCode::kNotLeaderOrFollower) return result;
    result.leader = {-1, -1};
    const std::string* const name =
        context_.is_open() ? context_.broker.topic_name(id.first) : nullptr;
    const cluster::Topic* const topic =
        name == nullptr ? nullptr : context_.core.find(*name, id.second);
    if (topic != nullptr && context_.core.leader_of(*topic) != cluster::kNobody)
        result.leader = {static_cast<std::int32_t>(context_.core.leader_of(*topic)),
                         static_cast<std::int32_t>(topic->last().leader_epoch)};
    return result;
}

void ShareExchange::acknowledge(const SharePartitionId& id,
                                DeliveryWindow::Acknowledgements batches) {
    ++unconfirmed_;
    // A request may name a partition twice, and a success must not hide the other part's error.
    const auto done = [self = shared_from_this(), id](ErrorCode error) {
        if (error != ErrorCode::kNone) self->result_of(id, error).acknowledge_error = error;
        --self->unconfirmed_;
        self->respond_if_complete();
    };
    const auto known = session_->locked.find(id);
    auto partition = known == session_->locked.end() ? nullptr : known->second.lock();
    if (const ErrorCode error = resolve(id, partition); error != ErrorCode::kNone)
        return done(error);
    if (!is_well_formed(batches, request_.fetch.is_renewal))
        return done(ErrorCode::kInvalidRequest);
    if (partition == nullptr) return done(ErrorCode::kInvalidRecordState);
    partition->acknowledge(session_->owner, batches, done);
}

// --- fetching ---

bool ShareExchange::find_candidates() {
    auto& partitions = session_->partitions;
    bool has_error = false;
    std::uint64_t backlog = 0;
    auto at = partitions.upper_bound(session_->last_served);
    for (std::size_t left = partitions.size();
         left > 0 && backlog < demand_.records && candidates_.size() < kMaxShareCandidates;
         --left) {
        if (at == partitions.end()) at = partitions.begin();
        auto& [id, partition] = *at;
        const ErrorCode error = resolve(id, partition);
        if (error != ErrorCode::kNone) {
            result_of(id, error).error = error;
            has_error = true;
        } else if (const std::uint64_t records = partition == nullptr ? 0 : partition->backlog()) {
            candidates_.push_back({id, partition});
            backlog += records;
        }
        ++at;
    }
    return !has_error;
}

void ShareExchange::fetch() {
    const std::uint64_t now_ms = context_.core.loop.now_ms();
    waiter_ = nullptr;
    // The client must hear of an error soon, but the other partitions are still served.
    if (!find_candidates()) deadline_ms_ = now_ms;
    const std::uint64_t left_ms = deadline_ms_ - std::min(deadline_ms_, now_ms);
    if (candidates_.empty()) {
        if (left_ms == 0) return stop_fetching();
        waiter_ = std::make_shared<SharePartition::Waiter>([this](const SharePartition& ready) {
            const auto self = shared_from_this();
            fetch();
            const auto is_ready = [&](const auto& each) { return each.partition.get() == &ready; };
            return std::ranges::any_of(candidates_, is_ready) ? demand_.records : 0;
        });
        bool knows_group = true;
        for (const auto& [id, partition] : session_->partitions) {
            if (partition != nullptr) partition->wait(waiter_);
            knows_group = knows_group && partition != nullptr;
        }
        return set_timer(knows_group ? left_ms : std::min(left_ms, kUnknownGroupPollMs));
    }
    const std::uint64_t round = ++round_;
    preparing_ = candidates_.size();
    has_prepared_run_ = false;
    set_timer(std::max(left_ms, kMinPreparationMs));
    for (std::size_t i = 0; round == round_ && i < candidates_.size(); ++i) {
        const std::shared_ptr<SharePartition> partition = candidates_[i].partition;
        partition->prepare(number_, demand_.bytes,
                           [weak = weak_from_this(), round, i](ErrorCode error, SharedRun run) {
                               const auto self = weak.lock();
                               if (self != nullptr && self->round_ == round)
                                   self->on_prepared(i, error, std::move(run));
                           });
    }
}

void ShareExchange::on_prepared(std::size_t index, ErrorCode error, SharedRun run) {
    if (error != ErrorCode::kNone) {
        result_of(candidates_[index].id, error).error = error;
        deadline_ms_ = 0;
    }
    candidates_[index].run = std::move(run);
    if (--preparing_ == 0) return acquire();
    if (candidates_[index].run != nullptr && !std::exchange(has_prepared_run_, true))
        set_timer(kStragglerMs);
}

void ShareExchange::acquire() {
    ++round_;
    preparing_ = 0;
    for (const Candidate& candidate : std::exchange(candidates_, {})) {
        if (candidate.run == nullptr || demand_.records == 0) continue;
        AcquiredBatches batches;
        candidate.partition->acquire(*candidate.run, demand_, batches);
        if (batches.ranges.empty()) continue;
        session_->locked[candidate.id] = candidate.partition;
        session_->last_served = candidate.id;
        SharePartitionResult& result = result_.partitions[candidate.id];
        result.records = std::move(batches.records);
        result.acquired = demand_.is_exact ? std::move(batches.ranges)
                                           : split_by_batch_size(batches.ranges, *candidate.run,
                                                                 request_.fetch.batch_size);
    }
    if (demand_.has_records || context_.core.loop.now_ms() >= deadline_ms_) return stop_fetching();
    // Other members were faster, or the records were skipped.
    context_.core.later([self = shared_from_this(), round = round_] {
        if (self->round_ == round && self->preparing_ == 0) self->fetch();
    });
}

void ShareExchange::set_timer(std::uint64_t delay_ms) {
    context_.core.loop.cancel(timer_);
    timer_ = context_.core.loop.after_ms(delay_ms, [self = shared_from_this()] {
        self->timer_ = 0;
        self->preparing_ > 0 ? self->acquire() : self->fetch();
    });
}

void ShareExchange::stop_fetching() {
    const auto self = shared_from_this();
    is_fetching_ = false;
    ++round_;
    preparing_ = 0;
    candidates_.clear();
    waiter_ = nullptr;
    context_.core.loop.cancel(std::exchange(timer_, 0));
    respond_if_complete();
}

void ShareExchange::respond_if_complete() {
    if (unconfirmed_ == 0 && !is_fetching_ && done_) std::exchange(done_, nullptr)(result_);
}

}  // namespace walrus::broker
