#include "walrus/broker/share/share_groups.h"

#include <algorithm>

#include "walrus/base/text.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/share/share_partition.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kShareSweepMs = 2'000;
constexpr std::size_t kStatesPerSweepSlice = 200;
constexpr std::uint64_t kDrainCheckMs = 20;
// A drain is abandoned if its move has not happened after this time.
constexpr std::uint64_t kLongestDrainMs = 6'000;

}  // namespace

ShareGroups::ShareGroups(MainCore& core, Broker& broker, FindPartition find_partition)
    : context_{core, broker, std::move(find_partition), &writer_},
      writer_(core),
      sessions_(context_),
      coordinator_(context_) {}

std::uint64_t ShareGroups::led_coordinator_logs() const {
    return context_.core.coordinators->led_logs();
}

std::uint64_t ShareGroups::coordinator_operations() const {
    return context_.core.coordinators->operations();
}

std::uint64_t ShareGroups::coordinator_state_bytes() const {
    return context_.core.coordinators->state_bytes();
}

bool ShareGroups::has_notes(std::string_view prefix) const {
    const auto& notes = context_.core.state().data().notes;
    const auto first = notes.lower_bound(prefix);
    return first != notes.end() && first->first.starts_with(prefix);
}

void ShareGroups::metadata_applied() {
    if (!context_.is_open() || context_.core.state().data().share_notes_bytes == 0) return;
    if (!std::exchange(is_sweeping_, true))
        context_.core.later([this] { sweep({}); }, kShareSweepMs);
    if (!is_checking_drains_ && has_notes(cluster::kShareDrainNotes)) {
        is_checking_drains_ = true;
        context_.core.later([this] { check_drains(); });
    }
}

void ShareGroups::propose(std::vector<cluster::Note> notes) {
    if (notes.empty() || std::exchange(is_proposing_, true)) return;
    context_.core.member->propose(cluster::SetNotes{std::move(notes)},
                                  [this, alive = std::weak_ptr(context_.core.alive)](const auto&) {
                                      if (!alive.expired()) is_proposing_ = false;
                                  });
}

// --- the sweep ---

void ShareGroups::sweep(const std::string& next) {
    if (!context_.is_open()) return;
    const auto& notes = context_.core.state().data().notes;
    const auto is_index = [&](auto at) {
        return at != notes.end() && at->first.starts_with(cluster::kShareUseNotes);
    };
    std::vector<cluster::Note> garbage;
    std::size_t work = 0;
    auto at = notes.lower_bound(std::max<std::string_view>(next, cluster::kShareUseNotes));
    for (; work < kStatesPerSweepSlice && is_index(at); ++at) {
        const auto [id, group] = cluster::parse_share_use_note(at->first);
        visit(id, std::string(group), garbage);
        work += 1 + group.size() / 100;
    }
    const std::string rest = is_index(at) ? at->first : "";
    const std::uint64_t pause_ms = garbage.empty() ? 1 : kDrainCheckMs;
    propose(std::move(garbage));
    if (!rest.empty()) return context_.core.later([this, rest] { sweep(rest); }, pause_ms);
    progress_ = std::exchange(next_progress_, {});
    for (const auto& key : std::exchange(unknown_progress_, {})) progress_.erase(key);
    sessions_.free_idle();
    coordinator_.expire_members();
    context_.cached_runs.clear();
    context_.cached_bytes = 0;
    is_sweeping_ = false;
    metadata_applied();
}

void ShareGroups::visit(cluster::TopicId id, const std::string& group,
                        std::vector<cluster::Note>& garbage) {
    const MainCore& core = context_.core;
    const std::string name = cluster::share_state_note(group, id);
    const cluster::KeptNote& note = core.state().note(name);
    const cluster::Topic* const topic = core.topic(id);
    if (topic == nullptr || !context_.has_group(group)) {
        if (core.member->controller() != core.self()) return;
        garbage.push_back({name, "", note.version});
        garbage.push_back({cluster::share_use_note(id, group)});
        return;
    }
    const ClusterPartitionView* const partition = context_.find_partition(id);
    if (partition == nullptr || !core.leads(*topic)) return;
    auto state = cluster::decode_share_state(note.text);
    if (!state) return;
    // A continued state returns to the metadata once its partition has been open and idle.
    if (state->is_continued || state->has_dead_letters()) sessions_.open(group, id);
    const auto open = sessions_.partitions().find({id, group});
    if (state->is_continued)
        state = open == sessions_.partitions().end() ? std::nullopt : open->second->state();
    if (!state) {
        unknown_progress_.emplace(group, partition->place().name);
        return;
    }
    ShareProgress& sum = next_progress_[{group, partition->place().name}];
    sum.lag += state->lag(topic->log_start_offset(), partition->readable_offsets().high_watermark);
    if (open == sessions_.partitions().end()) return;
    sum.locked_records += open->second->locked_records();
    sum.pending_dead_letters += open->second->dead_records();
}

// --- drains ---

bool ShareGroups::drain(cluster::TopicId id, bool is_draining) {
    bool is_drained = true;
    const ShareSessions::Partitions& open = sessions_.partitions();
    for (auto at = open.lower_bound({id, ""}); at != open.end() && at->first.first == id; ++at) {
        at->second->set_draining(is_draining);
        is_drained = is_drained && at->second->is_drained();
    }
    return is_drained;
}

void ShareGroups::check_drains() {
    if (!context_.is_open()) return;
    const MainCore& core = context_.core;
    const auto& notes = core.state().data().notes;
    std::map<cluster::TopicId, std::uint64_t> draining;
    std::vector<cluster::Note> changes;
    std::size_t count = 0;
    for (auto at = notes.lower_bound(cluster::kShareDrainNotes);
         at != notes.end() && at->first.starts_with(cluster::kShareDrainNotes); ++at, ++count) {
        const auto& [name, note] = *at;
        const cluster::TopicId id = leading_number(name.substr(cluster::kShareDrainNotes.size()));
        const cluster::Topic* const topic = core.topic(id);
        if (topic == nullptr ? core.member->controller() != core.self() : !core.leads(*topic))
            continue;
        const std::uint64_t since_ms =
            draining_since_ms_.try_emplace(id, core.loop.now_ms()).first->second;
        std::string text;
        if (topic != nullptr && leading_number(note.text) == topic->last().number) {
            draining[id] = since_ms;
            const bool is_over = core.loop.now_ms() >= since_ms + kLongestDrainMs;
            if (!is_over)
                text = drain(id, true) ? cluster::share_drain_text(topic->last().number, true)
                                       : note.text;
        }
        if (text != note.text && changes.size() < cluster::kMaxNotesPerCommand)
            changes.push_back({name, std::move(text), note.version});
    }
    for (const auto& [id, since_ms] : draining_since_ms_)
        if (!draining.contains(id)) drain(id, false);
    draining_since_ms_ = std::move(draining);
    propose(std::move(changes));
    is_checking_drains_ = count > 0;
    if (count > 0) context_.core.later([this] { check_drains(); }, kDrainCheckMs + count / 50);
}

}  // namespace walrus::broker
