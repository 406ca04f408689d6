#include "walrus/node/kafka/standby_cut.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/groups/logs/group_router.h"
#include "walrus/broker/groups/logs/offset_scan.h"
#include "walrus/broker/partition/end_reader.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/protocol/kafka/standby_messages.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// One event-loop iteration visits about this many partitions.
constexpr std::size_t kCutSliceEntries = 2'000;
constexpr std::int64_t kLongestCutHoldMs = 2'000;
constexpr std::size_t kCutStringBytes = 32'000;

ErrorCode error_of(const broker::CommitActivity& activity) {
    return activity.missing_logs.empty() ? activity.error : ErrorCode::kLeaderNotAvailable;
}

// The cut is valid if no transaction has committed between its first and its last step, so its
// correctness does not depend on the hold.  The offsets are read before the ends, so no group is
// ahead of its partition.
class StandbyCut : public std::enable_shared_from_this<StandbyCut> {
public:
    StandbyCut(const Context& context, Call call) : context_(context), call_(std::move(call)) {}

    void start(std::uint64_t hold_ms) {
        deadline_ms_ = context_.loop.now_ms() + hold_ms;
        transactions().hold_commits_briefly(hold_ms);
        // The coordinator itself would notice the end of the hold only at its next tick.
        timer_ = context_.loop.after_ms(hold_ms, resume(&StandbyCut::release));
        await_quiet();
    }

private:
    broker::TransactionCoordinator& transactions() { return *context_.broker.transactions(); }

    // Returns a callback that calls `step`, unless the service has been closed.
    template <class... Arguments>
    std::function<void(Arguments...)> resume(void (StandbyCut::*step)(Arguments...)) {
        return [self = shared_from_this(), step](Arguments... arguments) {
            if (!self->context_.alive.expired())
                ((*self).*step)(std::forward<Arguments>(arguments)...);
        };
    }

    void await_quiet() {
        transactions().hold_commits(std::nullopt, resume(&StandbyCut::on_first_stamp));
    }

    // A commit that was proposed before the hold may not count as in progress yet, so two
    // successive stamps must be equal.
    void on_first_stamp(const broker::CommitActivity& activity) {
        const ErrorCode error = error_of(activity);
        const std::uint64_t stamp = activity.stamp;
        const bool is_quiet = error == ErrorCode::kNone;
        if (!is_quiet && error != ErrorCode::kConcurrentTransactions) return finish(error);
        if (is_quiet && stamp_ == stamp) return read_groups();
        if (context_.loop.now_ms() >= deadline_ms_ && (!is_quiet || stamp_))
            return finish(ErrorCode::kConcurrentTransactions);
        stamp_ = is_quiet ? std::optional(stamp) : std::nullopt;
        if (is_quiet) return await_quiet();
        context_.loop.after_ms(1, resume(&StandbyCut::await_quiet));
    }

    void read_groups() {
        if (scan_ == nullptr) scan_ = context_.broker.group_router().scan(std::nullopt);
        scan_->next(resume(&StandbyCut::on_offsets));
    }

    void on_offsets(std::vector<broker::ScannedOffset> offsets) {
        if (!scan_->status()) return finish(ErrorCode::kLeaderNotAvailable);
        for (auto& [group, partition, at] : offsets) {
            if (group.empty()) continue;
            if (cut_.groups.empty() || cut_.groups.back().name != group)
                cut_.groups.push_back({std::move(group)});
            cut_.groups.back().offsets.push_back({std::move(at.topic), at.partition,
                                                  broker::client_offset(at.committed.offset),
                                                  std::move(at.committed.metadata)});
        }
        if (!scan_->is_finished()) return context_.loop.post(resume(&StandbyCut::read_groups));
        context_.broker.open_end_reader(resume(&StandbyCut::on_reader));
    }

    void on_reader(std::shared_ptr<broker::EndReader> reader) {
        if (reader == nullptr) return finish(ErrorCode::kNotCoordinator);
        reader_ = std::move(reader);
        unread_topics_ = context_.broker.topic_names();
        read_ends();
    }

    void read_ends() {
        if (unread_topics_.empty())
            return transactions().hold_commits(std::nullopt, resume(&StandbyCut::on_last_stamp));
        std::vector<broker::TopicPartition> places;
        first_asked_ = cut_.topics.size();
        for (; !unread_topics_.empty() && places.size() < kCutSliceEntries;
             unread_topics_.pop_back()) {
            const std::string& name = unread_topics_.back();
            if (name == "__consumer_offsets" || !call_.asker.sees(Resource::kTopic, name)) continue;
            std::int32_t count = 0;
            while (context_.broker.find(name, count) != nullptr) places.push_back({name, count++});
            if (count > 0)
                cut_.topics.push_back({name, context_.broker.topic_uuid(name),
                                       std::vector<std::int64_t>(static_cast<std::size_t>(count))});
        }
        reader_->read(places, resume(&StandbyCut::on_ends));
    }

    void on_ends(broker::EndReader::Ends ends) {
        auto next = ends.begin();
        for (std::size_t i = first_asked_; i < cut_.topics.size(); ++i)
            for (std::int64_t& end : cut_.topics[i].ends) {
                if (!*next) return finish(ErrorCode::kLeaderNotAvailable);
                end = broker::client_offset((*next++)->high_watermark);
            }
        context_.loop.post(resume(&StandbyCut::read_ends));
    }

    void on_last_stamp(const broker::CommitActivity& activity) {
        const ErrorCode error = error_of(activity);
        finish(error == ErrorCode::kNone && stamp_ != activity.stamp
                   ? ErrorCode::kConcurrentTransactions
                   : error);
    }

    void release() {
        if (std::exchange(timer_, 0) != 0) transactions().hold_commits_briefly(0);
    }

    void finish(ErrorCode error) {
        context_.loop.cancel(timer_);
        release();
        std::string bytes;
        if (error == ErrorCode::kNone) Writer(bytes, 0, true)(cut_);
        ListTransactionsResponse response{.error = error};
        for (std::size_t at = 0; at < bytes.size(); at += kCutStringBytes)
            response.unknown_states.push_back(bytes.substr(at, kCutStringBytes));
        call_.answer(response);
    }

    const Context context_;
    Call call_;
    std::uint64_t deadline_ms_ = 0;
    net::TimerId timer_ = 0;  // It is 0 once the hold has ended.
    std::optional<std::uint64_t> stamp_;
    std::shared_ptr<broker::OffsetScan> scan_;
    std::shared_ptr<broker::EndReader> reader_;
    std::vector<std::string> unread_topics_;
    std::size_t first_asked_ = 0;  // The first topic of `cut_` whose ends are being read.
    SourceCut cut_;
};

}  // namespace

void take_standby_cut(const Context& context, const ListTransactionsRequest& request, Call call) {
    if (!call.asker.may(Operation::kAlter, Resource::kCluster))
        return call.answer(
            ListTransactionsResponse{.error = ErrorCode::kClusterAuthorizationFailed});
    if (request.producer_ids.size() != 1 || context.broker.transactions() == nullptr)
        return call.answer(ListTransactionsResponse{.error = ErrorCode::kInvalidRequest});
    const auto hold_ms = std::clamp<std::int64_t>(request.producer_ids[0], 1, kLongestCutHoldMs);
    std::make_shared<StandbyCut>(context, std::move(call))
        ->start(static_cast<std::uint64_t>(hold_ms));
}

}  // namespace walrus::node::kafka
