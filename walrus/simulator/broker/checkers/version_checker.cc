#include "walrus/simulator/broker/checkers/version_checker.h"

#include <algorithm>
#include <array>
#include <utility>

#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/cluster/segments/message_codec.h"
#include "walrus/raft/codec.h"

namespace walrus::broker_sim {
namespace {

// What the releases of earlier cluster versions can read.  These numbers describe released builds,
// so they never change and are not taken from the product's headers.  Arrays begin at version 1.
namespace released {
constexpr std::uint8_t kRaftChannel = 0;
constexpr std::uint8_t kSegmentsChannel = 1;
constexpr std::uint8_t kCallsChannel = 2;
constexpr std::uint8_t kChannels = 4;
constexpr char kRaftCodec = 1;
constexpr std::size_t kRaftMessages = 12;
constexpr char kSegmentCodec = 2;
constexpr std::array<std::size_t, 8> kSegmentMessages = {13, 13, 14, 15, 16, 16, 17, 17};
constexpr std::size_t kCallHeaderBytes = 9;  // The kind, which is 0 for a request, and the id.
constexpr char kCallCodec = 1;
constexpr std::array<char, 8> kCalls = {4, 4, 4, 5, 6, 8, 8, 10};
constexpr std::array<char, 8> kCommandCodecs = {4, 4, 4, 4, 4, 4, 5, 8};
constexpr std::array<std::size_t, 8> kCommands = {21, 21, 22, 22, 22, 27, 32, 33};
constexpr std::array<char, 8> kSnapshotCodecs = {4, 4, 5, 5, 5, 6, 7, 8};
constexpr std::array<std::string_view, 9> kEntryPrefixes = {
    "cluster/version", "cluster/transactions", "cluster/id", "group/",        "transaction/",
    "producer/",       "cluster/rack/",        "configs/",   "cluster/origin"};
}  // namespace released

std::string too_new_in_segment_frame(std::string_view frame, std::size_t known_types) {
    if (frame.front() > released::kSegmentCodec)
        return fmt::format("a segment message of version {}", int{frame.front()});
    const auto message = cluster::decode_message(as_bytes(frame));
    if (message && message->body.index() < known_types) return "";
    return "a segment message of a new type";
}

std::string too_new_in_call_frame(std::string_view frame, char known_types) {
    if (frame.size() < released::kCallHeaderBytes + 2 || frame.front() != 0) return "";
    const std::string_view call = frame.substr(released::kCallHeaderBytes);
    if (call[0] <= released::kCallCodec && call[1] < known_types) return "";
    return fmt::format("a peer request of version {} and type {}", int{call[0]}, int{call[1]});
}

}  // namespace

void VersionChecker::check_state(BrokerHost& host) {
    const cluster::ClusterState& state = host.member().state();
    const cluster::Index index = state.applied_index();
    if (std::exchange(checked_indexes_[host.id()], index) == index) return;
    const std::uint64_t hash = state.data().history_hash;
    if (history_hashes_.try_emplace(index, hash).first->second != hash)
        context_.fail("history-hash", "broker {} differs from the others at metadata index {}",
                      host.id(), index);
    if (state.cluster_version() > host.max_version())
        context_.fail("unsupported-version", "broker {} supports cluster version {}, but is at {}",
                      host.id(), host.max_version(), state.cluster_version());
    cluster_version_ = std::max(cluster_version_, state.cluster_version());
    if (highest_target_ < cluster::kMaxClusterVersion)
        highest_target_ = std::max(highest_target_, cluster::version_state(state.data()).target);
}

void VersionChecker::check_frame(BrokerHost& sender, std::uint8_t channel, std::string_view frame) {
    cluster_version_ = std::max(cluster_version_, sender.member().state().cluster_version());
    if (cluster_version_ >= cluster::kClusterVersion9 || frame.empty()) return;
    context_.count("frames checked for an older release");
    if (channel >= released::kChannels)
        reject(sender, fmt::format("a frame on channel {}", channel));
    if (channel == released::kRaftChannel) reject(sender, too_new_in_raft_frame(frame));
    if (channel == released::kSegmentsChannel)
        reject(sender, too_new_in_segment_frame(
                           frame, released::kSegmentMessages.at(cluster_version_ - 1)));
    if (channel == released::kCallsChannel)
        reject(sender, too_new_in_call_frame(frame, released::kCalls.at(cluster_version_ - 1)));
}

void VersionChecker::check_disk(BrokerHost& host) {
    if (!host.is_running()) return;
    cluster_version_ = std::max(cluster_version_, host.member().state().cluster_version());
    if (cluster_version_ >= cluster::kClusterVersion9) return;
    if (const char version = host.member().state().snapshot().front();
        version > released::kSnapshotCodecs.at(cluster_version_ - 1))
        reject(host, fmt::format("a snapshot of version {}", int{version}));
    if (cluster_version_ >= cluster::kClusterVersion3) return;
    for (const std::string& path : host.disk().files())
        if (path.ends_with("/catalog")) reject(host, fmt::format("the file {}", path));
}

void VersionChecker::check_rejected_rollback(BrokerHost& host, const Error& error) {
    context_.count("rollbacks rejected");
    if (host.max_version() >= highest_target_)
        context_.fail("rollback-rejected",
                      "broker {} cannot return to cluster version {}, although the cluster never "
                      "began to leave it: {}",
                      host.id(), host.max_version(), error.to_string());
}

std::uint64_t VersionChecker::last_history_hash() const {
    return history_hashes_.empty() ? 0 : history_hashes_.rbegin()->second;
}

std::string VersionChecker::too_new_in_raft_frame(std::string_view frame) const {
    if (frame.front() > released::kRaftCodec)
        return fmt::format("a Raft message of version {}", int{frame.front()});
    const auto message = raft::decode_message(as_bytes(frame));
    if (!message || message->body.index() >= released::kRaftMessages)
        return "a Raft message of a new type";
    if (const auto* proposal = std::get_if<raft::ProposeRequest>(&message->body))
        return too_new_in_command(proposal->data.text());
    const auto* append = std::get_if<raft::AppendRequest>(&message->body);
    if (append == nullptr) return "";
    for (const raft::Entry& entry : append->entries) {
        if (entry.kind != raft::EntryKind::kCommand) continue;
        if (std::string found = too_new_in_command(entry.data.text()); !found.empty()) return found;
    }
    return "";
}

std::string VersionChecker::too_new_in_command(std::string_view bytes) const {
    if (bytes.front() > released::kCommandCodecs.at(cluster_version_ - 1))
        return fmt::format("a metadata command of version {}", int{bytes.front()});
    const auto command = cluster::decode_command(as_bytes(bytes));
    if (!command) return "a malformed metadata command";
    if (command->body.index() >= released::kCommands.at(cluster_version_ - 1))
        return fmt::format("a metadata command with tag {}", command->body.index());
    if (cluster_version_ >= cluster::kClusterVersion3) return "";
    if (const auto* set = std::get_if<cluster::SetNotes>(&command->body))
        return too_new_in_entries(set->notes);
    if (const auto* settle = std::get_if<cluster::Settle>(&command->body))
        return too_new_in_entries(settle->notes);
    return "";
}

std::string VersionChecker::too_new_in_entries(const std::vector<cluster::Note>& entries) const {
    for (const cluster::Note& entry : entries) {
        if (entry.text.empty()) continue;
        const auto names_it = [&](std::string_view prefix) {
            return entry.name.starts_with(prefix);
        };
        if (std::ranges::none_of(released::kEntryPrefixes, names_it))
            return fmt::format("the metadata entry '{}'", entry.name);
        // Cluster version N introduced version N of a transaction's entry.
        const auto format = static_cast<std::uint8_t>(entry.text.front());
        if (names_it("transaction/") && format > cluster_version_)
            return fmt::format("the metadata entry '{}' in version {}", entry.name, format);
    }
    return "";
}

void VersionChecker::reject(const BrokerHost& writer, const std::string& too_new) {
    if (too_new.empty()) return;
    context_.fail("format-too-new", "broker {} wrote {} at cluster version {}", writer.id(),
                  too_new, cluster_version_);
}

}  // namespace walrus::broker_sim
