#include "walrus/cluster/member/joining/seed_discovery.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "walrus/cluster/member/joining/seed_registry.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kSeedTimeoutMs = 3'000;
constexpr std::uint64_t kSeedRoundPauseMs = 250;
constexpr int kMaxSeedRedirects = 3;

bool is_seed_vote(const JoinAnswer& answer) {
    return answer.kind == JoinAnswer::Kind::kNotNow && answer.peers.contains(0);
}

}  // namespace

SeedDiscovery::SeedDiscovery(SeedOptions options, net::Loop& loop, net::Transport& transport,
                             Callback done)
    : options_(std::move(options)),
      loop_(loop),
      transport_(transport),
      done_(std::move(done)),
      quiet_until_ms_(loop.now_ms() + options_.quiet_ms) {
    // Shorter addresses come first, so that host-9 precedes host-10.
    std::ranges::sort(options_.seeds, {},
                      [](const std::string& seed) { return std::pair(seed.size(), seed); });
    net::TransportHandlers handlers;
    handlers.asked = [this](const std::string&, const std::function<void(std::string)>& respond) {
        respond(encode(vote_at(own_seed_)));
    };
    // The claimant is not joined, because an unrelated cluster may have used this address before.
    handlers.claimed = [this](const net::PeerClaim&) {
        claimed_until_ms_ = loop_.now_ms() + std::max(options_.quiet_ms, kSeedTimeoutMs);
    };
    transport_.set_handlers(std::move(handlers));
    timer_ = loop_.after_ms(0, [this] { begin_round(); });
}

SeedDiscovery::~SeedDiscovery() {
    *is_alive_ = false;
    loop_.cancel(timer_);
    if (done_) transport_.set_handlers({});
}

void SeedDiscovery::ask(const std::string& address, cluster::NodeId id,
                        std::function<void(const Response&)> done) {
    const JoinQuestion question{.node = id,
                                .boot = options_.process,
                                .peer_address = options_.peer_address,
                                .max_cluster_version = cluster::kMaxClusterVersion};
    transport_.ask(
        address, encode(question), kSeedTimeoutMs,
        [is_alive = is_alive_, done = std::move(done)](const Result<std::string>& bytes) {
            if (*is_alive) done(bytes ? decode_join_answer(*bytes) : bytes.error());
        });
}

void SeedDiscovery::begin_round() {
    timer_ = 0;
    ++rounds_;
    responses_.clear();
    asked_.clear();
    registered_.clear();
    for (const std::string& seed : options_.seeds) ask_in_round(seed);
}

void SeedDiscovery::ask_in_round(const std::string& address) {
    if (!asked_.insert(address).second) return;
    ask(address, preferred_id(), [this, address](const Response& response) {
        if (response && is_registry_response(*response)) {
            for (const auto& [position, broker] : response->peers) {
                if (position == 0) continue;
                registered_.insert(broker);
                ask_in_round(broker);
            }
        }
        responses_.emplace(address, response);
        if (responses_.size() == asked_.size()) end_round();
    });
}

const std::string& SeedDiscovery::founder() const {
    const JoinAnswer& lowest = *responses_.at(options_.seeds.front());
    return is_registry_response(lowest) ? lowest.peers.at(1) : options_.seeds.front();
}

void SeedDiscovery::end_round() {
    std::vector<std::string> members;
    std::vector<std::uint64_t> voters;
    for (const auto& [seed, response] : responses_) {
        if (!response) continue;
        if (!is_seed_vote(*response)) {
            members.push_back(seed);
            continue;
        }
        voters.push_back(response->cluster);
        if (response->cluster == options_.process) own_seed_ = seed;
    }
    const bool is_stable = std::exchange(previous_voters_, voters) == voters;
    // A registry that has lost its disk needs this time to hear from the members again.
    if (!members.empty() || (!is_stable && !registered_.empty()))
        quiet_until_ms_ = loop_.now_ms() + options_.quiet_ms;
    if (!members.empty())
        return find_id(members[rounds_ % members.size()], preferred_id(), kMaxSeedRedirects);
    if (loop_.now_ms() < claimed_until_ms_)
        return wait(
            "no seed is a reachable member, but a running cluster expects one of its brokers at "
            "this address; mount this broker's disk, or add a broker of that cluster to seeds");
    if (options_.needs_votes) {
        if (const std::string missing = missing_votes(); !missing.empty())
            return wait("a new cluster requires the consent of every seed: " + missing);
        if (own_seed_ != founder())
            return wait(
                fmt::format("all seeds are empty, so {} will create the cluster", founder()));
    }
    if (is_stable && loop_.now_ms() >= quiet_until_ms_)
        return finish(SeedDecision{.id = preferred_id()});
    wait("this broker creates a cluster unless a member connects within first_start_wait_ms");
}

JoinAnswer SeedDiscovery::vote_at(const std::string& seed) const {
    JoinAnswer vote{.kind = JoinAnswer::Kind::kNotNow,
                    .cluster = options_.process,
                    .text = "the broker is waiting for its seeds",
                    .peers = {{0, seed}}};
    for (const std::string& each : options_.seeds) vote.peers.emplace(vote.peers.size(), each);
    if (options_.is_restoring) vote.code = Errc::kBusy;
    if (!options_.needs_votes || loop_.now_ms() < claimed_until_ms_)
        vote.code = Errc::kAlreadyExists;
    return vote;
}

std::string SeedDiscovery::missing_votes() const {
    std::vector<std::string> missing;
    for (const auto& [seed, response] : responses_) {
        if (response && is_registry_response(*response)) continue;
        std::string reason;
        if (!response)
            reason = response.error().message;
        else if (response->code == Errc::kAlreadyExists)
            reason = "it is restoring a cluster, or a running cluster expects a broker there";
        else if (response->code == Errc::kBusy && !options_.is_restoring &&
                 (own_seed_ == options_.seeds.front() || !registered_.empty()))
            reason =
                "it has restore_from_object_store, and this broker does not; set it on all seeds "
                "or on none";
        else if (response->peers != vote_at(response->peers.at(0)).peers)
            reason = "it has other seeds; use the same seeds on all brokers";
        else if (response->peers.at(0) != seed)
            reason = "it has not reached itself at this address yet, or it is listed twice";
        if (!reason.empty()) missing.push_back(fmt::format("{} ({})", seed, reason));
    }
    return fmt::format("{}", fmt::join(missing, ", "));
}

cluster::NodeId SeedDiscovery::preferred_id() const {
    if (options_.preferred_id != cluster::kNobody) return options_.preferred_id;
    const auto position =
        std::ranges::find(options_.seeds, own_seed_.empty() ? options_.peer_address : own_seed_);
    return static_cast<cluster::NodeId>(position - options_.seeds.begin()) + 1;
}

void SeedDiscovery::find_id(const std::string& address, cluster::NodeId id, int redirects_left) {
    ask(address, id, [this, address, id, redirects_left](const Response& response) {
        using AnswerKind = JoinAnswer::Kind;
        if (response && response->kind == AnswerKind::kMakeDisk)
            return finish(
                SeedDecision{.id = id, .controller = address, .cluster = response->cluster});
        if (response && response->kind == AnswerKind::kRedirect && redirects_left > 0)
            return find_id(response->text, id, redirects_left - 1);
        if (!response || response->kind != AnswerKind::kRefused)
            return wait(
                "a cluster exists, but its controller is not reachable; check that a majority of "
                "its brokers are up");
        if (response->code != Errc::kAlreadyExists)
            return finish(Error{
                response->code,
                fmt::format("cannot join the cluster through {}: {}", address, response->text)});
        find_id(address, std::max<cluster::NodeId>(id, options_.seeds.size()) + 1, redirects_left);
    });
}

void SeedDiscovery::wait(const std::string& reason) {
    if (std::exchange(reason_, reason) != reason) options_.on_waiting(reason);
    timer_ = loop_.after_ms(kSeedRoundPauseMs, [this] { begin_round(); });
}

void SeedDiscovery::finish(Result<SeedDecision> decision) {
    if (decision) decision->registered_brokers = registered_.size();
    transport_.set_handlers({});
    std::exchange(done_, nullptr)(std::move(decision));
}

}  // namespace walrus::member
