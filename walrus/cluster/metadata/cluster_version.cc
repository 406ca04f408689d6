#include "walrus/cluster/metadata/cluster_version.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {
namespace {

constexpr const char* kVersionEntry = "cluster/version";
constexpr const char* kOriginEntry = "cluster/origin";

std::string support_entry(NodeId node) {
    return fmt::format("{}/{}", kVersionEntry, node);
}

// Returns the number after "KEY=" in an entry, or `fallback`.  Later builds may add other keys.
template <class T>
T entry_field(std::string_view text, std::string_view key, T fallback) {
    while (!text.empty()) {
        const std::string_view word = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(word.size() + 1, text.size()));
        if (word.size() <= key.size() || !word.starts_with(key) || word[key.size()] != '=')
            continue;
        return parse_number<T>(word.substr(key.size() + 1)).value_or(fallback);
    }
    return fallback;
}

// What the members of a cluster have announced, taken together.
struct MemberSupport {
    ClusterVersion max = std::numeric_limits<ClusterVersion>::max();
    bool holds = false;
    bool all_serve = true;
    bool all_confirmed = true;
    std::size_t members = 0;
};

MemberSupport member_support(const ClusterData& data, const VersionState& state) {
    MemberSupport all;
    for (const auto& [id, node] : data.nodes) {
        if (node.state == NodeState::kRemoved) continue;
        const VersionSupport support = version_support(data, node);
        all.max = std::min(all.max, support.max);
        all.holds = all.holds || support.holds;
        all.all_serve = all.all_serve && node.serves();
        all.all_confirmed = all.all_confirmed && support.confirmed == state.entry_version;
        ++all.members;
    }
    return all;
}

}  // namespace

VersionState version_state(const ClusterData& data) {
    const auto found = data.notes.find(kVersionEntry);
    if (found == data.notes.end()) return {};
    const std::string& text = found->second.text;
    const ClusterVersion current = entry_field(text, "current", kClusterVersion1);
    return {.current = current,
            .target = std::max(current, entry_field(text, "target", current)),
            .held = entry_field(text, "held", 0U) != 0,
            .entry_version = found->second.version};
}

VersionSupport version_support(const ClusterData& data, const Node& node) {
    const ClusterVersion current = version_state(data).current;
    const auto found = data.notes.find(support_entry(node.id));
    // An announcement of an earlier run says nothing: the broker may have been rolled back.
    if (found == data.notes.end() ||
        entry_field(found->second.text, "boot", BootId{0}) != node.boot)
        return {.boot = node.boot, .max = current};
    const std::string& text = found->second.text;
    return {.boot = node.boot,
            .max = entry_field(text, "max", current),
            .holds = entry_field(text, "holds", 0U) != 0,
            .confirmed = entry_field(text, "confirmed", Index{0})};
}

SetNotes set_version_state(const VersionState& state) {
    return {{{.name = kVersionEntry,
              .text = fmt::format("current={} target={} held={:d}", state.current, state.target,
                                  state.held),
              .expect_version = state.entry_version}}};
}

SetNotes convert_cluster(const VersionState& state, ClusterVersion version) {
    SetNotes command = set_version_state({version, version, state.held, state.entry_version});
    command.notes.front().text += " first=1";
    return command;
}

bool converts_cluster(const Note& change) {
    return change.name == kVersionEntry && entry_field(change.text, "first", 0U) != 0;
}

bool sets_version_state(const SetNotes& command) {
    return std::ranges::any_of(command.notes,
                               [](const Note& note) { return note.name == kVersionEntry; });
}

SetNotes announce_version_support(NodeId node, const VersionSupport& support) {
    return {{{.name = support_entry(node),
              .text = fmt::format("boot={} max={} holds={:d} confirmed={}", support.boot,
                                  support.max, support.holds, support.confirmed)}}};
}

SetNotes record_cluster_origin(ClusterVersion version) {
    return {{{.name = kOriginEntry, .text = fmt::format("max={}", version), .expect_version = 0}}};
}

ClusterVersion cluster_origin(const ClusterData& data) {
    const auto found = data.notes.find(kOriginEntry);
    if (found == data.notes.end()) return 0;
    return entry_field(found->second.text, "max", ClusterVersion{0});
}

std::optional<SetNotes> next_version_step(const ClusterData& data) {
    VersionState state = version_state(data);
    const MemberSupport all = member_support(data, state);
    const bool may_raise = !state.held && !all.holds && all.members > 0;
    if (state.target == state.current) {
        if (!may_raise || !all.all_serve || all.max <= state.current) return std::nullopt;
        state.target = all.max;
    } else if (may_raise && all.max >= state.target && all.all_confirmed) {
        state.current = state.target;
    } else if (may_raise && all.max >= state.target && all.all_serve) {
        return std::nullopt;
    } else {
        // Abandoning the attempt lets the brokers that have confirmed be rolled back again.
        state.target = state.current;
    }
    return set_version_state(state);
}

}  // namespace walrus::cluster
