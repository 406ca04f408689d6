#include "walrus/node/cluster/peer_authentication.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "walrus/base/log.h"
#include "walrus/env/whole_file.h"

namespace walrus::node {
namespace {

constexpr std::string_view kSecretRequiredFile = "secret-required";
constexpr std::uint64_t kSecretProbeIntervalMs = 500;
constexpr std::uint64_t kSecretProbeTimeoutMs = 2'000;

}  // namespace

Status PeerAuthentication::use(net::ClusterSecretPtr secret) {
    const bool is_first_use = timer_ == 0;
    if (!is_first_use && secret == secret_) return {};
    const std::string path = env::join_path(parts_.directory, kSecretRequiredFile);
    const Result<std::string> record = env::read_or_empty(parts_.disk, path);
    if (!record) return record.error();
    if (secret == nullptr && !record->empty()) WALRUS_RETURN_IF_ERROR(parts_.disk.remove(path));
    is_recorded_ = secret != nullptr && !record->empty();
    const bool begins_transition = secret_ == nullptr && secret != nullptr && !is_recorded_ &&
                                   !(is_first_use && parts_.is_new_member);
    secret_ = std::move(secret);
    if (secret_ == nullptr) exempt_.clear();
    if (begins_transition)
        for (const net::PeerStatus& peer : parts_.transport.peers()) exempt_[peer.peer] = {};
    probe();
    return {};
}

void PeerAuthentication::probe() {
    const std::vector<net::PeerStatus> peers = parts_.transport.peers();
    std::erase_if(exempt_, [&](const auto& entry) {
        return std::ranges::count(peers, entry.first, &net::PeerStatus::peer) == 0;
    });
    publish();
    for (const net::PeerStatus& peer : peers) {
        const auto found = exempt_.find(peer.peer);
        if (found == exempt_.end() || std::exchange(found->second.is_probing, true)) continue;
        parts_.transport.ask(
            peer.address, "", kSecretProbeTimeoutMs,
            [this, alive = std::weak_ptr(alive_), id = peer.peer](const auto& response) {
                if (!alive.expired()) on_probed(id, response);
            });
    }
    parts_.loop.cancel(timer_);
    timer_ = parts_.loop.after_ms(kSecretProbeIntervalMs, [this] {
        if (secret_ != nullptr && !is_recorded_) probe();
    });
}

void PeerAuthentication::on_probed(net::PeerId peer, const Result<std::string>& response) {
    const auto found = exempt_.find(peer);
    if (found == exempt_.end()) return;
    found->second = {.has_proved = response.has_value(),
                     .cause = response ? "the cluster version still allows a rollback"
                                       : response.error().message};
    if (response && !parts_.may_roll_back()) exempt_.erase(found);
    publish();
}

// The file is written only once, so its sync may hold up the loop.
void PeerAuthentication::publish() {
    net::SecretPolicy policy{.secret = secret_};
    for (const auto& [peer, exemption] : exempt_) {
        policy.accepted_without.insert(peer);
        if (!exemption.has_proved) policy.dialed_without.insert(peer);
    }
    parts_.transport.set_secret_policy(std::move(policy));
    if (secret_ == nullptr || is_recorded_ || !exempt_.empty()) return;
    if (!parts_.is_new_member && parts_.may_roll_back()) return;
    is_recorded_ = env::replace_whole(parts_.disk, parts_.directory, kSecretRequiredFile,
                                      "All peers of this broker must prove the cluster secret.\n")
                       .has_value();
    if (is_recorded_) log(LogLevel::kInfo, "all peers must prove the cluster secret from now on");
}

std::string PeerAuthentication::describe_transition() const {
    std::vector<std::string> peers;
    peers.reserve(exempt_.size());
    for (const auto& [peer, exemption] : exempt_)
        peers.push_back(fmt::format("broker {} ({})", peer, exemption.cause));
    if (peers.empty()) return "";
    return fmt::format(
        "the cluster secret is not in force yet for {}; finish the rolling restart or upgrade, or "
        "decommission a broker that will not return",
        fmt::join(peers, ", "));
}

}  // namespace walrus::node
