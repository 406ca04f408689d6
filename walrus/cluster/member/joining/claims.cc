#include "walrus/cluster/member/joining/claims.h"

#include <array>
#include <charconv>
#include <memory>

#include "walrus/base/log.h"
#include "walrus/cluster/member/joining/join_message.h"
#include "walrus/env/whole_file.h"

namespace walrus::member {
namespace {

// Longer than the machines of a rack need to come back after a power cut.
constexpr std::uint64_t kNewMs = 600'000;
// The first line is the peer address, the rest is for people.
constexpr const char* kClaimFile = "claimed";

std::string hex(std::uint64_t number) {
    std::array<char, 16> digits{};
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), number, 16).ptr;
    const auto count = static_cast<std::size_t>(end - digits.data());
    return std::string(digits.size() - count, '0') + std::string(digits.data(), count);
}

std::string describe(const net::PeerClaim& claim, const std::string& peer_address) {
    return "broker " + std::to_string(claim.from) + " of cluster " + hex(claim.cluster) + " at " +
           claim.address + " expects the server at " + peer_address + " to be its broker " +
           std::to_string(claim.node);
}

Error must_end(const net::PeerClaim& claim, const std::string& peer_address) {
    const std::string node = std::to_string(claim.node);
    return {Errc::kAlreadyExists,
            describe(claim, peer_address) +
                ", but this server started with an empty data directory, so it stops. "
                "If broker " +
                node + " has lost its disk, mount the disk, or run `walrus-cli cluster remove " +
                node + "` and start a new broker with --join " + claim.address +
                ". If this is an unrelated server, give it another --raft-port"};
}

Status write_file(env::Env& env, const std::string& directory, const std::string& text) {
    env::OpenFlags flags;
    flags.create = true;
    const auto file = env.open(env::join_path(directory, kClaimFile), flags);
    if (!file) return file.error();
    WALRUS_RETURN_IF_ERROR((*file)->truncate(0));
    WALRUS_RETURN_IF_ERROR((*file)->write_at(as_bytes(text), 0, env::Durability::kNone));
    WALRUS_RETURN_IF_ERROR((*file)->sync_data());
    return env.sync_dir(directory);
}

// Nothing: there is none.

}  // namespace

Status Claims::hear(const net::PeerClaim& claim, bool has_company) {
    if (options_.is_new && !has_company && loop_.now_ms() - since_ms_ < kNewMs) {
        const Error error = must_end(claim, options_.peer_address);
        const Status written = write_file(*options_.env, options_.directory,
                                          options_.peer_address + "\n" + error.message + "\n");
        if (!written)
            log(LogLevel::kWarn, "cannot write the claim file: " + written.error().to_string());
        return error;
    }
    if (told_.size() < 1000 && told_.emplace(claim.cluster, claim.node).second)
        log(LogLevel::kError,
            describe(claim, options_.peer_address) +
                ", but this broker belongs to another cluster and continues with its own data; "
                "one of the two needs another peer address");
    return {};
}

Status check_claimed(env::Env& env, const std::string& directory, const std::string& peer_address) {
    const std::string path = env::join_path(directory, kClaimFile);
    const Result<std::string> text = env::read_or_empty(env, path);
    if (!text) return text.error();
    if (text->empty()) return {};
    const std::size_t line = text->find('\n');
    if (line == std::string::npos || text->substr(0, line) != peer_address) return env.remove(path);
    return Error{Errc::kAlreadyExists,
                 text->substr(line + 1, text->size() - line - 2) +
                     ". This happened at an earlier start; to start anyway, remove " + path};
}

void listen_first(net::Loop& loop, net::Transport& transport, const std::string& peer_address,
                  std::uint64_t wait_ms, std::function<void(Result<bool>)> done) {
    struct Listening {
        std::function<void(Result<bool>)> done;
        bool is_wanted = false;
    };
    const auto state = std::make_shared<Listening>(Listening{std::move(done)});
    const auto finish = [state, &transport](Result<bool> result) {
        const auto call = std::exchange(state->done, nullptr);
        if (!call) return;
        transport.set_handlers({});
        call(std::move(result));
    };
    const net::TimerId timer =
        loop.after_ms(wait_ms, [state, finish] { finish(state->is_wanted); });
    net::TransportHandlers handlers;
    handlers.asked = [state](const std::string&, const std::function<void(std::string)>& answer) {
        state->is_wanted = true;
        answer(encode(JoinAnswer{
            .kind = JoinAnswer::Kind::kNotNow,
            .text = "the broker is waiting for first_start_wait_ms before it creates a cluster"}));
    };
    handlers.claimed = [finish, timer, peer_address, &loop](const net::PeerClaim& claim) {
        loop.cancel(timer);
        finish(must_end(claim, peer_address));
    };
    transport.set_handlers(std::move(handlers));
}

}  // namespace walrus::member
