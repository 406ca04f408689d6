#include "walrus/broker/remote/upkeep/rewriter.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/text.h"
#include "walrus/broker/remote/object_commit.h"
#include "walrus/broker/remote/object_format.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"

namespace walrus::broker {
namespace {

constexpr std::size_t kRewriterStepEntries = 4'000;
constexpr std::size_t kSparseObjectsPerPass = 64;
constexpr std::uint64_t kPassesPerDeadline = 3;

// A rewrite of such an object copies less than it frees.  The footer entry of the smallest extent,
// with the longest name, is less than three times its size, so a footer never makes an object
// sparse.
bool is_sparse(const cluster::StoredObject& object) {
    return std::uint64_t{object.live_bytes} * 4 < object.size_bytes;
}

// Returns true for the last extent that a restore has given its partition.
bool ends_restored_history(const cluster::RemoteLog& log, const cluster::Extent& extent,
                           std::uint32_t current_generation) {
    const std::uint32_t generation = cluster::generation_of(extent.object);
    if (extent.origin == 0 && generation == current_generation) return false;
    const cluster::Extent* const next = log.find(extent.end);
    return next == nullptr || next->origin != extent.origin ||
           cluster::generation_of(next->object) != generation;
}

}  // namespace

bool Rewriter::is_erasure_due() const {
    const std::uint64_t deadline_ms = remote_.options().erasure_deadline_ms;
    if (deadline_ms == 0 || core_.loop.now_ms() < next_erasure_ms_) return false;
    const std::uint64_t last_ms = leading_number(core_.state().note(kErasureNote).text);
    const std::uint64_t wall_ms = core_.loop.wall_ms();
    return std::max(wall_ms, last_ms) - std::min(wall_ms, last_ms) >=
           deadline_ms / kPassesPerDeadline;
}

void Rewriter::tick(cluster::ObjectId first) {
    if (is_running_) return;
    erasure_began_ms_ = is_erasure_due() ? core_.loop.wall_ms() : 0;
    if (erasure_began_ms_ == 0 && core_.loop.now_ms() < next_pass_ms_) return;
    is_running_ = true;
    pass_status_ = {};
    if (erasure_began_ms_ == 0) return select(first);
    walk(0, 0, &Rewriter::measure, [this, first] { select(first); });
}

void Rewriter::walk(cluster::TopicId partition, std::uint64_t offset, Visit visit,
                    const std::function<void()>& then) {
    const auto& logs = core_.state().data().remote_logs;
    std::size_t visited = 0;
    for (auto log = logs.lower_bound(partition);
         log != logs.end() && !cluster::is_replacement_key(log->first); ++log) {
        const cluster::Topic& topic = *core_.topic(log->first);
        const auto& extents = log->second.extents;
        for (auto at = extents.lower_bound(topic.id == partition ? offset : 0); at != extents.end();
             ++at) {
            if (++visited > kRewriterStepEntries)
                return core_.later(scope_.guard([this, id = topic.id, base = at->first, visit,
                                                 then] { walk(id, base, visit, then); }));
            (this->*visit)(topic, at->second);
        }
    }
    then();
}

void Rewriter::measure(const cluster::Topic& partition, const cluster::Extent& extent) {
    Usage& usage = usage_[extent.object];
    usage.bytes += extent.size_bytes() + footer_entry_bytes(partition.name);
    usage.is_suspect = usage.is_suspect || extent.origin != 0 ||
                       extent.base < partition.log_start_offset() ||
                       ends_restored_history(*core_.state().data().remote_log(partition.id), extent,
                                             claim_.generation);
}

void Rewriter::select(cluster::ObjectId next) {
    const auto& objects = core_.state().data().objects;
    auto at = objects.lower_bound(next);
    for (std::size_t i = 0; i < kRewriterStepEntries && at != objects.end(); ++i, ++at) {
        const auto& [id, object] = *at;
        const auto usage = usage_.extract(id);
        if (object.live_bytes == 0) continue;
        const bool is_found =
            usage && (usage.mapped().is_suspect ||
                      usage.mapped().bytes + empty_object_bytes() != object.size_bytes);
        if (is_found) found_.insert(id);
        if ((is_found && (!found_before_ || found_before_->contains(id))) ||
            (is_sparse(object) && selected_.size() < kSparseObjectsPerPass))
            selected_[id] = {
                .object = id, .size_bytes = object.size_bytes, .may_be_clean = !is_sparse(object)};
    }
    if (at != objects.end())
        return core_.later(scope_.guard([this, id = at->first] { select(id); }));
    reached<"a sparse object is considered for a rewrite">();
    if (selected_.empty()) return end_pass({});
    walk(0, 0, &Rewriter::collect, [this] { rewrite_next(); });
}

void Rewriter::collect(const cluster::Topic& partition, const cluster::Extent& extent) {
    const auto source = selected_.find(extent.object);
    if (source == selected_.end()) return;
    const bool may_trim = partition.retained_start() < extent.end;
    source->second.extents.push_back(
        {partition.id, partition.name, extent, may_trim ? partition.retained_start() : Offset(),
         may_trim && ends_restored_history(*core_.state().data().remote_log(partition.id), extent,
                                           claim_.generation)});
}

std::vector<RewriteSource> Rewriter::take_sources() {
    constexpr std::size_t kMovesPerObject = kExtentsPerObject / 2;  // A move can have two extents.
    const std::uint64_t object_bytes = remote_.options().object_bytes;
    std::vector<RewriteSource> sources;
    std::uint64_t bytes = 0;
    std::size_t count = 0;
    while (!selected_.empty() && bytes < object_bytes / 4 && count < kMovesPerObject &&
           sources.size() < kSparseObjectsPerPass) {
        RewriteSource& rest = selected_.begin()->second;
        RewriteSource taken{rest.object, rest.size_bytes};
        for (; !rest.extents.empty() && bytes < object_bytes && count < kMovesPerObject; ++count) {
            bytes += rest.extents.back().extent.size_bytes();
            taken.extents.push_back(std::move(rest.extents.back()));
            rest.extents.pop_back();
        }
        taken.may_be_clean = std::exchange(rest.may_be_clean, false) && rest.extents.empty();
        if (rest.extents.empty()) selected_.erase(selected_.begin());
        if (!taken.extents.empty()) sources.push_back(std::move(taken));
    }
    return sources;
}

void Rewriter::rewrite_next() {
    if (selected_.empty()) return end_pass(pass_status_);
    jobs_.run(
        [&store = remote_.store(), claim = claim_,
         sources = take_sources()]() -> Result<RewrittenObject> {
            WALRUS_RETURN_IF_ERROR(check_ownership(store, claim));
            return rewrite_objects(store, sources);
        },
        scope_.guard([this](Result<RewrittenObject> object) {
            object ? commit(*std::move(object)) : end_pass(object.error());
        }));
}

void Rewriter::commit(RewrittenObject object) {
    const auto& objects = core_.state().data().objects;
    std::erase_if(object.damaged, [&](const PartitionExtent& each) {
        const auto known = objects.find(each.extent.object);
        return known == objects.end() || known->second.released != 0;
    });
    if (!object.damaged.empty()) {
        ++remote_.corrupt_reads;
        pass_status_ = Error{Errc::kCorruption,
                             fmt::format("cannot rewrite the object {}: it is missing or corrupt",
                                         object_key(object.damaged.front().extent.object))};
        report_damage(core_, object.damaged);
    }
    if (object.command.moves.empty()) return core_.later(scope_.guard([this] { rewrite_next(); }));
    commit_object(core_, jobs_, claim_, std::move(object.bytes), std::move(object.command),
                  scope_.guard([this](const Result<cluster::ObjectId>& id) {
                      id ? rewrite_next() : end_pass(id.error());
                  }));
}

// Damage does not repeat an erasure pass, because the other objects were rewritten.
void Rewriter::end_pass(const Status& status) {
    const RemoteOptions& options = remote_.options();
    const std::uint64_t now_ms = core_.loop.now_ms();
    is_running_ = false;
    next_pass_ms_ = now_ms + options.cleanup_interval_ms;
    if (erasure_began_ms_ != 0) {
        next_erasure_ms_ =
            now_ms + std::min(options.cleanup_interval_ms,
                              options.erasure_deadline_ms / (2 * kPassesPerDeadline));
        if (selected_.empty() && (status || status.error().code == Errc::kCorruption)) {
            found_before_ = std::exchange(found_, {});
            core_.member->propose(
                cluster::SetNotes{{{kErasureNote, std::to_string(erasure_began_ms_)}}},
                [](const auto&) {});
        }
    }
    usage_.clear();
    found_.clear();
    selected_.clear();
    remote_.report("rewrite of objects", status, now_ms);
}

}  // namespace walrus::broker
