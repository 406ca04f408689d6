#include "walrus/broker/share/state_service.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/base/fields.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/transactions/await_metadata.h"

namespace walrus::broker {
namespace {

// No write has this revision, so an entry that has it rejects all writes of its generation.
constexpr std::uint64_t kFencedRevision = UINT64_MAX;

struct ShareLogEntry {
    cluster::Index generation = 0;
    std::uint64_t revision = 0;
    std::string_view state = {};  // It is empty if the generation was fenced before any write.
};

std::string encode_share_entry(const ShareLogEntry& entry) {
    std::string bytes;
    put(bytes, entry.generation);
    put(bytes, entry.revision);
    return bytes.append(entry.state);
}

ShareLogEntry decode_share_entry(std::string_view bytes) {
    Fields from(as_bytes(bytes));
    const auto generation = from.take<cluster::Index>();
    const auto revision = from.take<std::uint64_t>();
    return from.ok() ? ShareLogEntry{generation, revision, as_text(from.take_rest())}
                     : ShareLogEntry();
}

}  // namespace

std::optional<std::string> apply_share_request(CoordinatorState& log,
                                               const ShareStateRequest& request,
                                               const cluster::KeptNote& base) {
    using Action = ShareStateRequest::Action;
    ShareLogEntry entry = decode_share_entry(log.get(request.name));
    if (entry.generation != base.version) entry = {base.version};
    const bool is_current = base.version != 0 && request.generation == base.version;
    if (request.action == Action::kWrite) {
        if (!is_current || request.revision < entry.revision) return std::nullopt;
        log.put(request.name, encode_share_entry({base.version, request.revision, request.state}));
        return "";
    }
    std::string state(entry.state.empty() ? base.text : entry.state);
    if (request.action == Action::kRead) return state;
    if (!is_current) return std::nullopt;
    log.put(request.name, encode_share_entry({base.version, kFencedRevision, entry.state}));
    return state;
}

bool is_obsolete_share_entry(std::string_view entry, const cluster::KeptNote& base) {
    return decode_share_entry(entry).generation != base.version;
}

void serve_share_states(MainCore& core, const ShareStatesCall& call,
                        std::function<void(std::string)> respond) {
    cluster::Index newest = 0;
    for (const ShareStateRequest& each : call.requests) newest = std::max(newest, each.generation);
    const auto answer = std::make_shared<ShareStatesAnswer>();
    CoordinatorOperation operation = [&core, requests = call.requests,
                                      answer](CoordinatorState& log) {
        for (const ShareStateRequest& each : requests)
            answer->states.push_back(apply_share_request(log, each, core.state().note(each.name)));
    };
    StatusCallback done = [answer, respond = std::move(respond)](const Status& status) {
        respond(encode_answer(status ? *answer : ShareStatesAnswer{.error = status.error()}));
    };
    await_metadata(
        core, [&core, newest] { return core.state().applied_index() >= newest; },
        [&core, alive = std::weak_ptr(core.alive), log = call.log, operation = std::move(operation),
         done = std::move(done)](const Status& status) mutable {
            if (alive.expired()) return;
            if (!status) return done(status);
            core.coordinators->submit(core.coordinators->number_of(log), std::move(operation),
                                      std::move(done));
        });
}

}  // namespace walrus::broker
