#include "walrus/client/backup/standby/cut_source.h"

#include <algorithm>
#include <utility>

#include "walrus/client/backup/new_topics.h"
#include "walrus/client/group_requests.h"
#include "walrus/client/internal_topics.h"
#include "walrus/protocol/kafka/transaction_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

constexpr std::int64_t kCutIntervalMs = 200;
// A cut takes the source a few milliseconds.  If that fails, its commits wait for at most this
// long.  The time doubles while it is too short.  After two quick retries, such holds take at most
// a tenth of the time.
constexpr std::int64_t kFirstHoldMs = 50;
constexpr std::int64_t kLongestHoldMs = 1'600;
constexpr std::int64_t kGroupIntervalMs = 1'000;
constexpr std::size_t kKeptWatermarks = 16;

std::vector<CutGroup> cut_groups(const std::vector<Group>& groups) {
    std::vector<CutGroup> all;
    for (const Group& group : groups) {
        all.push_back({group.name});
        for (const GroupOffset& at : group.offsets)
            all.back().offsets.push_back({at.topic, at.partition, at.offset, at.metadata});
    }
    return all;
}

Status add_source_cut(const std::vector<std::string>& parts, Cut& cut) {
    std::string bytes;
    for (const std::string& part : parts) bytes += part;
    SourceCut taken;
    Reader reader(as_bytes(bytes), 0, true);
    reader(taken);
    WALRUS_RETURN_IF_ERROR(reader.finish("the source's cut"));
    for (CutTopic& topic : taken.topics)
        if (is_selected_topic(topic.name, {}) && !is_internal_topic(topic.name))
            cut.topics.push_back({topic.name,
                                  id_hash_of({.name = {}, .id = topic_id_text(topic.id)}),
                                  std::move(topic.ends)});
    cut.groups = std::move(taken.groups);
    cut.is_between_commits = true;
    cut.complete_ms = cut.taken_ms;
    return {};
}

std::int64_t cut_entries(const Cut& cut) {
    std::int64_t count = 0;
    for (const CopiedTopic& topic : cut.topics) count += std::ssize(topic.ends);
    for (const CutGroup& group : cut.groups) count += std::ssize(group.offsets);
    return count;
}

}  // namespace

CutSource::CutSource(const StandbyOptions& options, const std::string& source_id,
                     Problems& problems, std::function<void()> on_cut)
    : observer_(options.observer),
      problems_(problems),
      on_cut_(std::move(on_cut)),
      cut_connection_(options.source, source_id),
      hold_ms_(kFirstHoldMs),
      group_connection_(options.source, source_id) {}

std::optional<Cut> CutSource::take() {
    const std::scoped_lock lock(mutex_);
    return std::exchange(latest_, {});
}

void CutSource::reset() {
    const std::scoped_lock lock(mutex_);
    latest_.reset();
    ++epoch_;
}

Result<bool> CutSource::ask_for_cut(KafkaNodes& source, Cut& cut) {
    const auto link = source.controller();
    const auto offered = link ? (*link)->max_version(ApiKey::kListTransactions) : link.error();
    if (!offered) return offered.error();
    if (*offered < 0) return false;
    const auto response = (*link)->ask<ListTransactionsResponse>(
        ListTransactionsRequest{.states = {kTakeCut}, .producer_ids = {hold_ms_}}, 0);
    if (!response) return response.error();
    last_contact_ms_ = wall_now_ms();
    const std::string what = "cannot read the offsets between two of the source's commits";
    switch (response->error) {
        case ErrorCode::kNone: break;
        case ErrorCode::kConcurrentTransactions:
            return Error{Errc::kBusy, what + ": its commits do not finish in time"};
        case ErrorCode::kClusterAuthorizationFailed:
            return kafka_error(response->error, what,
                               "the principal needs the Alter permission on the source cluster");
        case ErrorCode::kNotCoordinator:
            return Error{Errc::kNotLeader, what + ": its controller has changed"};
        default: return kafka_error(response->error, what);
    }
    if (response->unknown_states == std::vector<std::string>{kTakeCut}) return false;
    WALRUS_RETURN_IF_ERROR(add_source_cut(response->unknown_states, cut));
    return true;
}

// Under transactional load, the last stable offsets may never equal the high watermarks, but they
// pass earlier ones.
Status CutSource::add_stable_ends(KafkaNodes& source, Cut& cut) {
    const auto topics = listed_topics(source);
    if (!topics) return topics.error();
    auto watermarks = offsets_at(source, places_of(*topics), Edge::kEnd);
    if (!watermarks) return watermarks.error();
    auto ends = offsets_at(source, places_of(*topics), Edge::kStable);
    if (!ends) return ends.error();
    if (watermarks_.size() >= kKeptWatermarks)
        watermarks_.erase(watermarks_.begin() + kKeptWatermarks / 2);
    watermarks_.push_back({cut.taken_ms, *std::move(watermarks)});
    const auto is_stable = [&](const auto& watermark) {
        const auto end = ends->find(watermark.first);
        return end == ends->end() || end->second >= watermark.second;
    };
    for (auto at = watermarks_.end(); at != watermarks_.begin();) {
        if (!std::ranges::all_of((--at)->offsets, is_stable)) continue;
        cut.complete_ms = at->taken_ms;
        watermarks_.erase(watermarks_.begin(), at);
        break;
    }
    for (const Topic& topic : *topics) {
        cut.topics.push_back({topic.name, id_hash_of(topic)});
        for (const Place& place : places_of(topic))
            cut.topics.back().ends.push_back((*ends)[place]);
    }
    return {};
}

Result<bool> CutSource::fill(Cut& cut) {
    // The list of topics is part of such a cut, so the cut can be no newer than that list.
    const bool needs_topics = kind_ == Kind::kOther;
    const auto source = needs_topics ? cut_connection_.refreshed() : cut_connection_.get();
    if (!source) return source.error();
    if (!needs_topics) {
        const Result<bool> is_taken = ask_for_cut(**source, cut);
        if (!is_taken) return is_taken;
        if (kind_.exchange(*is_taken ? Kind::kTakesCuts : Kind::kOther) == Kind::kUnknown)
            group_worker_.wake();
        return is_taken;
    }
    last_contact_ms_ = wall_now_ms();
    if (cut.groups_taken_ms == 0) return false;
    WALRUS_RETURN_IF_ERROR(add_stable_ends(**source, cut));
    return true;
}

std::int64_t CutSource::take_cut() {
    std::unique_lock lock(mutex_);
    const std::uint64_t epoch = epoch_;
    Cut cut = groups_;
    lock.unlock();
    const std::int64_t began_ms = steady_now_ms();
    cut.taken_ms = wall_now_ms();
    const Result<bool> is_taken = fill(cut);
    failures_ = is_taken ? 0 : failures_ + 1;
    if (is_taken || failures_ > 2)
        problems_.set("reading the end offsets of the source",
                      is_taken ? Status() : is_taken.error());
    if (!is_taken && is_taken.error().code == Errc::kBusy) {
        const std::int64_t held_ms =
            std::exchange(hold_ms_, std::min(2 * hold_ms_, kLongestHoldMs));
        return failures_ <= 2 ? held_ms : 9 * held_ms;
    }
    if (!is_taken) {
        cut_connection_.invalidate();
        // A broker that does not report its ends has used up the hold.
        return std::max(std::min<std::int64_t>(failures_, 5) * kCutIntervalMs,
                        9 * std::min(hold_ms_, steady_now_ms() - began_ms));
    }
    if (!*is_taken) return kCutIntervalMs;
    hold_ms_ = std::max(kFirstHoldMs, hold_ms_ - hold_ms_ / 16);
    // A large cluster gets fewer cuts, so that they take a constant share of its time.
    const std::int64_t pause_ms = std::max(began_ms + kCutIntervalMs - steady_now_ms(),
                                           std::max(kFirstHoldMs, cut_entries(cut) / 50));
    lock.lock();
    if (epoch == epoch_) latest_ = std::move(cut);
    lock.unlock();
    on_cut_();
    return pause_ms;
}

Status CutSource::list_groups(Cut& cut) {
    const auto source = group_connection_.refreshed();
    if (!source) return source.error();
    Survey survey;
    if (kind_ == Kind::kOther) {
        auto topics = listed_topics(**source);
        if (!topics) return topics.error();
        survey.topics = std::move(*topics);
        WALRUS_RETURN_IF_ERROR(survey_groups(**source, false, survey));
        problems_.set("copying groups", check_groups_can_be_copied(survey, observer_));
        cut.groups = cut_groups(survey.groups);
        cut.share_groups = cut_groups(survey.share_groups);
        return {};
    }
    const auto groups = with_retries(**source, [&] { return list_share_groups(**source); });
    if (!groups) return groups.error();
    for (const auto& [name, listed] : *groups) {
        const auto link = (*source)->node(listed.coordinator);
        const auto offsets = link ? read_share_offsets(**link, name) : link.error();
        if (!offsets) return offsets.error();
        cut.share_groups.push_back({name});
        for (const ShareOffset& at : *offsets)
            cut.share_groups.back().offsets.push_back({at.topic, at.partition, at.start_offset});
    }
    return {};
}

std::int64_t CutSource::read_groups() {
    if (kind_ == Kind::kUnknown) return kGroupIntervalMs;
    const std::int64_t began_ms = steady_now_ms();
    Cut found{.groups_taken_ms = wall_now_ms()};
    const Status status = list_groups(found);
    problems_.set("reading the groups of the source", status);
    const std::scoped_lock lock(mutex_);
    if (status) groups_ = std::move(found);
    return std::max(kGroupIntervalMs / 4, began_ms + kGroupIntervalMs - steady_now_ms());
}

}  // namespace walrus::client::backup
