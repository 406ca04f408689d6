// Calls to the leader of a coordinator log.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/core.h"
#include "walrus/broker/groups/group_types.h"

namespace walrus::broker {

using CallResponder = std::function<void(std::string)>;

// Sends an idempotent request to the log's leader, from the main loop.  Repeats it until
// `deadline_ms` while there is no response or its `error_code` is NOT_COORDINATOR, unless the log
// is offline.  `done` then receives that error.  It is not called after the broker is destroyed.
template <class Answer>
void call_log_leader(MainCore& core, std::uint32_t log, std::string request,
                     Result<Answer> (*decode)(std::string_view), std::uint64_t deadline_ms,
                     std::type_identity_t<std::function<void(const Answer&)>> done) {
    static constexpr std::uint64_t kRetryMs = 10;
    static constexpr auto kNotCoordinator = static_cast<std::uint16_t>(ErrorCode::kNotCoordinator);
    auto on_response = [&core, log, request, decode, deadline_ms, done = std::move(done),
                        alive = std::weak_ptr(core.alive)](const Result<std::string>& bytes) {
        if (alive.expired()) return;
        const Result<Answer> answer = bytes ? decode(*bytes) : bytes.error();
        if (answer && answer->error_code != kNotCoordinator) return done(*answer);
        if (core.is_closed || core.loop.now_ms() >= deadline_ms ||
            core.coordinators->is_offline(log))
            return done(Answer{.error_code = kNotCoordinator});
        core.later([&core, log, request, decode, deadline_ms,
                    done] { call_log_leader(core, log, request, decode, deadline_ms, done); },
                   kRetryMs);
    };
    const cluster::NodeId leader = core.coordinators->find_leader(log);
    if (leader == cluster::kNobody) return on_response(Error{Errc::kNotLeader, "no leader"});
    core.member->call(leader, std::move(request), core.options.call_timeout_ms,
                      std::move(on_response));
}

}  // namespace walrus::broker
