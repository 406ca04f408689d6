#include "walrus/simulator/broker/checkers/version_checker.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/cluster/segments/message_codec.h"
#include "walrus/raft/codec.h"

namespace walrus::broker_sim {
namespace {

// What the previous release can read at kMinServedVersion.  These numbers describe a released
// build, so they are not taken from the product's headers.
namespace released {
constexpr std::uint8_t kRaftChannel = 0;
constexpr std::uint8_t kSegmentsChannel = 1;
constexpr std::uint8_t kCallsChannel = 2;
constexpr std::uint8_t kChannels = 4;
constexpr char kRaftCodec = 1;
constexpr std::size_t kRaftMessages = 12;
constexpr char kSegmentCodec = 2;
constexpr std::size_t kSegmentMessages = 17;
constexpr std::size_t kCallHeaderBytes = 9;  // The kind, which is 0 for a request, and the id.
constexpr char kCallCodec = 1;
constexpr char kCalls = 10;
constexpr char kCommandCodec = 8;
constexpr std::size_t kCommands = 33;
constexpr char kSnapshotCodec = 8;
}  // namespace released

// Each of these returns what the previous release could not read, or "".
std::string too_new_in_command(std::string_view bytes) {
    if (bytes.front() > released::kCommandCodec)
        return fmt::format("a metadata command of version {}", int{bytes.front()});
    const auto command = cluster::decode_command(as_bytes(bytes));
    if (!command) return "a malformed metadata command";
    if (command->body.index() >= released::kCommands)
        return fmt::format("a metadata command with tag {}", command->body.index());
    return "";
}

std::string too_new_in_raft_frame(std::string_view frame) {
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

std::string too_new_in_segment_frame(std::string_view frame) {
    if (frame.front() > released::kSegmentCodec)
        return fmt::format("a segment message of version {}", int{frame.front()});
    const auto message = cluster::decode_message(as_bytes(frame));
    if (message && message->body.index() < released::kSegmentMessages) return "";
    return "a segment message of a new type";
}

std::string too_new_in_call_frame(std::string_view frame) {
    if (frame.size() < released::kCallHeaderBytes + 2 || frame.front() != 0) return "";
    const std::string_view call = frame.substr(released::kCallHeaderBytes);
    if (call[0] <= released::kCallCodec && call[1] < released::kCalls) return "";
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
    if (cluster_version_ > cluster::kMinServedVersion || frame.empty()) return;
    context_.count("frames checked for an older release");
    if (channel >= released::kChannels)
        reject(sender, fmt::format("a frame on channel {}", channel));
    if (channel == released::kRaftChannel) reject(sender, too_new_in_raft_frame(frame));
    if (channel == released::kSegmentsChannel) reject(sender, too_new_in_segment_frame(frame));
    if (channel == released::kCallsChannel) reject(sender, too_new_in_call_frame(frame));
}

void VersionChecker::check_disk(BrokerHost& host) {
    if (!host.is_running()) return;
    cluster_version_ = std::max(cluster_version_, host.member().state().cluster_version());
    if (cluster_version_ > cluster::kMinServedVersion) return;
    if (const char version = host.member().state().snapshot().front();
        version > released::kSnapshotCodec)
        reject(host, fmt::format("a snapshot of version {}", int{version}));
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

void VersionChecker::reject(const BrokerHost& writer, const std::string& too_new) {
    if (too_new.empty()) return;
    context_.fail("format-too-new", "broker {} wrote {} at cluster version {}", writer.id(),
                  too_new, cluster_version_);
}

}  // namespace walrus::broker_sim
