#include "walrus/cluster/member/joining/seed_registry.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "walrus/base/text.h"
#include "walrus/env/whole_file.h"

namespace walrus::member {
namespace {

constexpr const char* kRegistryMark = "registry";
constexpr const char* kRegistryFile = "brokers";

}  // namespace

bool is_registry_response(const JoinAnswer& answer) {
    return answer.kind == JoinAnswer::Kind::kNotNow && answer.peers.contains(0) &&
           answer.peers.at(0) == kRegistryMark && answer.peers.contains(1);
}

Result<std::unique_ptr<SeedRegistry>> SeedRegistry::open(env::Env& disk,
                                                         const std::string& directory,
                                                         net::Transport& transport,
                                                         std::uint64_t process) {
    WALRUS_RETURN_IF_ERROR(disk.create_dirs(directory));
    const auto stored = env::read_or_empty(disk, env::join_path(directory, kRegistryFile));
    if (!stored) return stored.error();
    std::unique_ptr<SeedRegistry> registry(new SeedRegistry(disk, directory, transport));
    registry->addresses_ = split_words(*stored);
    net::TransportHandlers handlers;
    handlers.asked = [self = registry.get(), process](
                         const std::string& request,
                         const std::function<void(std::string)>& respond) {
        if (const Status added = self->add(request); !added)
            return respond(encode(JoinAnswer{.text = added.error().message}));
        JoinAnswer list{.kind = JoinAnswer::Kind::kNotNow,
                        .cluster = process,
                        .text = "the seed is not a broker",
                        .peers = {{0, kRegistryMark}}};
        for (const std::string& address : self->addresses_)
            list.peers.emplace(list.peers.size(), address);
        respond(encode(list));
    };
    transport.set_handlers(std::move(handlers));
    return registry;
}

Status SeedRegistry::add(std::string_view request) {
    constexpr std::size_t kMaxRegisteredAddressBytes = 255;
    const auto question = decode_join_question(request);
    if (!question) return question.error();
    const std::string& address = question->peer_address;
    if (std::ranges::count(addresses_, address) > 0) return {};
    if (address.size() > kMaxRegisteredAddressBytes || split_words(address) != std::vector{address})
        return Error{Errc::kInvalidArgument, "the broker's peer address is not HOST:PORT"};
    if (addresses_.size() >= kMaxAddresses)
        return Error{Errc::kResourceExhausted,
                     fmt::format("the seed lists {} brokers, which is its limit; delete former "
                                 "brokers from its file {}, and restart it",
                                 addresses_.size(), env::join_path(directory_, kRegistryFile))};
    addresses_.push_back(address);
    Status stored = env::replace_whole(disk_, directory_, kRegistryFile,
                                       fmt::format("{}\n", fmt::join(addresses_, "\n")));
    if (!stored) addresses_.pop_back();
    return stored;
}

RegistryRefresh::RegistryRefresh(net::Loop& loop, net::Transport& transport,
                                 const std::vector<std::string>& seeds,
                                 const JoinQuestion& question)
    : loop_(loop), transport_(transport), request_(encode(question)) {
    for (const std::string& seed : seeds) refresh(seed);
}

RegistryRefresh::~RegistryRefresh() {
    *is_alive_ = false;
    for (const auto& [seed, timer] : timers_) loop_.cancel(timer);
}

void RegistryRefresh::refresh(const std::string& seed) {
    // A timeout and a pause together are shorter than the default of first_start_wait_ms.
    constexpr std::uint64_t kRefreshMs = 2'000;
    timers_.erase(seed);
    transport_.ask(
        seed, request_, kRefreshMs,
        [this, seed, is_alive = is_alive_](const Result<std::string>& bytes) {
            const Result<JoinAnswer> answer = bytes ? decode_join_answer(*bytes) : bytes.error();
            const bool has_failed = !answer || (answer->kind == JoinAnswer::Kind::kRefused &&
                                                answer->code == Errc::kIo);
            if (*is_alive && (has_failed || is_registry_response(*answer)))
                timers_[seed] = loop_.after_ms(kRefreshMs, [this, seed] { refresh(seed); });
        });
}

}  // namespace walrus::member
