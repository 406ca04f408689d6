#include "walrus/broker/remote/upkeep/checkpoint_expiry.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "walrus/base/text.h"
#include "walrus/broker/remote/checkpoint_reader.h"

namespace walrus::broker {
namespace {

using Summaries = decltype(KeptCheckpoints::all);

// Reads the summaries from the newest checkpoint back to a complete one, or all of them.
Status read_summaries(objectstore::ObjectStore& store, Summaries& own, bool needs_all) {
    for (auto at = own.rbegin(); at != own.rend(); ++at) {
        auto& [id, summary] = *at;
        if (!summary || summary->wall_ms == 0) {
            const Result<Manifest> manifest = read_manifest(store, id);
            if (!manifest && !is_unusable(manifest.error())) return manifest.error();
            summary.emplace();
            if (manifest)
                summary = {manifest->wall_ms,
                           manifest->end_index == 0 ? UINT64_MAX : manifest->end_index,
                           manifest->incomplete_count == 0};
        }
        if (summary->is_complete && !needs_all) break;
    }
    return {};
}

// Keeps the first checkpoint of the latest period and of `count` earlier ones that have any.  A
// complete checkpoint is preferred.
void keep_periodic(const Summaries& own, std::uint64_t period_ms, std::size_t count,
                   std::set<CheckpointId>& kept) {
    if (count == 0) return;
    std::map<std::uint64_t, CheckpointId> firsts;
    for (const auto& [id, summary] : own) {
        if (summary->wall_ms == 0) continue;
        CheckpointId& first = firsts.try_emplace(summary->wall_ms / period_ms, id).first->second;
        if (summary->is_complete && !own.at(first)->is_complete) first = id;
    }
    // The ids give the order, because a clock can have been wrong.
    std::set<CheckpointId> chosen;
    for (const auto& [period, id] : firsts) chosen.insert(id);
    while (chosen.size() > count + 1) chosen.erase(chosen.begin());
    kept.merge(chosen);
}

// Moves the checkpoints of this generation that stay from `own` to `result`.
Status select_checkpoints(RemoteContext& remote, Summaries own,
                          const std::vector<CheckpointId>& in_use, KeptCheckpoints& result) {
    const RemoteOptions& options = remote.options();
    std::set<CheckpointId> kept;
    if (options.checkpoint_interval_ms != 0) {
        for (auto at = own.rbegin(); at != own.rend() && kept.size() < options.checkpoints_kept;
             ++at) {
            kept.insert(at->first);
            result.recent_index = cluster::index_of(at->first);
        }
    }
    if (!kept.empty() && kept.size() < own.size()) {
        WALRUS_RETURN_IF_ERROR(
            read_summaries(remote.store(), own,
                           options.hourly_checkpoints_kept + options.daily_checkpoints_kept > 0));
        const auto complete = std::find_if(own.rbegin(), own.rend(), [](const auto& each) {
            return each.second && each.second->is_complete;
        });
        if (complete != own.rend()) kept.insert(complete->first);
        keep_periodic(own, options.hour_ms, options.hourly_checkpoints_kept, kept);
        keep_periodic(own, 24 * options.hour_ms, options.daily_checkpoints_kept, kept);
    }
    kept.insert(in_use.begin(), in_use.end());
    cluster::Index end = 0;
    for (const auto& [id, summary] : own) {
        if (!kept.contains(id)) continue;
        result.all.emplace(id, summary);
        end = std::max(end, summary.value_or(CheckpointSummary()).end_index);
        if (cluster::index_of(id) < result.recent_index)
            result.older_ends[cluster::index_of(id)] = end;
    }
    return {};
}

}  // namespace

std::string cleanup_text(std::uint32_t generation, const KeptCheckpoints& kept) {
    std::string text = fmt::format("{} {}", generation, kept.recent_index);
    for (const auto& [index, end] : kept.older_ends) text += fmt::format(" {}", index);
    return text;
}

KeptCheckpoints parse_cleanup_text(std::uint32_t generation, const std::string& text) {
    const std::vector<std::string> words = split_words(text);
    if (words.size() < 2 || leading_number(words[0]) != generation) return {};
    KeptCheckpoints kept{.recent_index = leading_number(words[1])};
    for (const std::string& word : std::span(words).subspan(2))
        kept.older_ends[leading_number(word)] = UINT64_MAX;
    return kept;
}

bool KeptCheckpoints::has_expired(std::uint32_t generation, CheckpointId id) const {
    const cluster::Index index = cluster::index_of(id);
    return cluster::generation_of(id) == generation && index < recent_index &&
           !older_ends.contains(index);
}

bool has_expired(const cluster::ClusterState& state, CheckpointId id) {
    const std::uint32_t generation = cluster::generation_of(id);
    return parse_cleanup_text(generation, state.note(cluster::kCleanupFenceNote).text)
        .has_expired(generation, id);
}

bool KeptCheckpoints::may_need(cluster::Index reserved, cluster::Index released) const {
    const auto later = older_ends.upper_bound(released);
    return released >= recent_index ||
           (later != older_ends.begin() && reserved <= std::prev(later)->second);
}

Result<KeptCheckpoints> expire_checkpoints(RemoteContext& remote, const BucketClaim& claim,
                                           const std::vector<CheckpointId>& in_use,
                                           const KeptCheckpoints& previous) {
    objectstore::ObjectStore& store = remote.store();
    // A checkpoint of a later generation would be listed only after its claim.
    const auto names = objectstore::list_all(store, kCheckpointsFolder);
    if (!names) return names.error();
    WALRUS_RETURN_IF_ERROR(check_ownership(store, claim));
    KeptCheckpoints result;
    Summaries own;
    CheckpointId newest = 0;
    for (const std::string& name : *names) {
        const auto parsed = parse_remote_name(name);
        if (!parsed || parsed->kind != RemoteName::Kind::kManifest || parsed->is_unfinished)
            continue;
        newest = parsed->id;
        if (previous.has_expired(claim.generation, newest)) continue;
        const auto known = previous.all.find(newest);
        (cluster::generation_of(newest) < claim.generation ? result.all : own)[newest] =
            known == previous.all.end() ? std::nullopt : known->second;
    }
    WALRUS_RETURN_IF_ERROR(select_checkpoints(remote, std::move(own), in_use, result));
    std::vector<std::string> manifests;
    std::vector<std::string> parts;
    for (const std::string& name : *names) {
        const auto parsed = parse_remote_name(name);
        // The parts of a newer checkpoint may be waiting for their manifest.
        if (!parsed || parsed->kind == RemoteName::Kind::kPlain ||
            result.all.contains(parsed->id) ||
            (parsed->id > newest && remote.options().checkpoint_interval_ms != 0))
            continue;
        (parsed->kind == RemoteName::Kind::kManifest ? manifests : parts)
            .push_back(std::string(kCheckpointsFolder) + "/" + name);
    }
    if (!manifests.empty()) {
        WALRUS_RETURN_IF_ERROR(objectstore::remove_all(store, manifests));
        // A restore that claims the bucket after this check cannot find the deleted manifests.
        WALRUS_RETURN_IF_ERROR(check_ownership(store, claim));
    }
    WALRUS_RETURN_IF_ERROR(objectstore::remove_all(store, parts));
    result.has_changed =
        !manifests.empty() ||
        !std::ranges::equal(result.all, previous.all,
                            [](const auto& a, const auto& b) { return a.first == b.first; });
    return result;
}

}  // namespace walrus::broker
