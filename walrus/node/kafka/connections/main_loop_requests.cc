#include "walrus/node/kafka/connections/main_loop_requests.h"

#include <type_traits>
#include <utility>

#include "walrus/broker/share/share_groups.h"
#include "walrus/node/kafka/caught_up.h"
#include "walrus/node/kafka/connections/admin_barrier.h"
#include "walrus/node/kafka/connections/coordinator_gate.h"
#include "walrus/node/kafka/standby_fence.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// Returns the client's id, and its host as Kafka writes it, such as "/10.0.0.7".
Client client_of(const RequestFrame& frame, const std::string& peer) {
    return {frame.client_id.value_or(""), "/" + peer.substr(0, peer.rfind(':'))};
}

SharedCall remember_in(std::vector<std::weak_ptr<Call>>& waiting, Call call) {
    std::erase_if(waiting, [](const std::weak_ptr<Call>& old) { return old.expired(); });
    SharedCall shared = share(std::move(call));
    waiting.push_back(shared);
    return shared;
}

// Other members may take minutes, so the client is sent to find another coordinator.
template <class Response>
void send_to_another_coordinator(std::vector<std::weak_ptr<Call>>& waiting) {
    for (const std::weak_ptr<Call>& each : std::exchange(waiting, {}))
        if (const SharedCall call = each.lock(); call != nullptr && call->slot)
            call->answer(Response{.error = ErrorCode::kCoordinatorNotAvailable});
}

}  // namespace

std::string RequestOrigin::listener_name() const {
    return listener == nullptr ? "kafka" : "kafka-" + listener->name;
}

template <class Request, class Response>
Status MainLoopRequests::decode_and_handle(const RequestOrigin& origin, Session& session,
                                           const RequestFrame& frame, Call& call,
                                           std::uint64_t deadline_ms) {
    Request request;
    WALRUS_RETURN_IF_ERROR(
        decode_request_into(frame, context_.options.max_request_elements, request));
    if constexpr (needs_group_coordinator(Request::kKey)) {
        if (auto needs = deadline_ms == 0 ? std::nullopt
                                          : coordinator_needs(context_.broker, frame, request)) {
            needs->deadline_ms = deadline_ms;
            session.is_waiting = true;
            session.held.push_front(held_copy(origin, frame, std::move(call), 0));
            context_.broker.group_router().await(
                *std::move(needs), [this, &loop = context_.loop, alive = context_.alive,
                                    connection = origin.connection](bool is_current) {
                    loop.post([=, this] {
                        if (!alive.expired()) release(connection, is_current);
                    });
                });
            return {};
        }
    }
    if constexpr (needs_current_metadata(Request::kKey)) {
        return handle_on_current_metadata<Request, Response>(context_, frame, call);
    } else {
        handle_request(origin, session, frame, std::move(request), call);
        return {};
    }
}

template <class Request>
void MainLoopRequests::handle_request(const RequestOrigin& origin, Session& session,
                                      const RequestFrame& frame, Request request, Call& call) {
    Context context = context_;
    context.listener = origin.listener;
    context.has_missed_barrier = std::exchange(session.has_missed_barrier, false);
    if constexpr (std::is_same_v<Request, OffsetCommitRequest>) {
        if (frame.client_id && is_fenced_standby_service(context.broker, *frame.client_id))
            call.asker.deny_all();
        audit(context, request, call, session.last_commit);
    } else if constexpr (requires { audit(context, request, call); }) {
        audit(context, request, call);
    }
    if constexpr (std::is_same_v<Request, JoinGroupRequest>) {
        handle(context, client_of(frame, origin.peer), std::move(request),
               remember_in(session.joins, std::move(call)));
    } else if constexpr (std::is_same_v<Request, SyncGroupRequest>) {
        handle(context, std::move(request), remember_in(session.syncs, std::move(call)));
    } else if constexpr (std::is_same_v<Request, ConsumerGroupHeartbeatRequest> ||
                         std::is_same_v<Request, ShareGroupHeartbeatRequest>) {
        handle(context, client_of(frame, origin.peer), std::move(request), std::move(call));
    } else if constexpr (std::is_same_v<Request, ShareFetchRequest> ||
                         std::is_same_v<Request, ShareAcknowledgeRequest>) {
        handle(context, ShareConnection{origin.connection, origin.fetch_allowance_bytes},
               std::move(request), std::move(call));
    } else if constexpr (std::is_same_v<Request, EndTxnRequest>) {
        const auto has_client_left = [this, alive = context.alive, id = origin.connection] {
            if (alive.expired()) return true;
            const auto found = sessions_.find(id);
            return found == sessions_.end() || found->second.has_input_ended;
        };
        end_txn_guard_.handle_request(context, std::move(request), std::move(call),
                                      origin.connection, has_client_left);
    } else if (needs_all_topics(request, call) && is_behind(context)) {
        when_caught_up(context, [context, kept = std::make_shared<Request>(std::move(request)),
                                 shared = share(std::move(call))] {
            handle(context, std::move(*kept), std::move(*shared));
        });
    } else {
        handle(context, std::move(request), std::move(call));
    }
}

MainLoopRequests::HeldRequest MainLoopRequests::held_copy(const RequestOrigin& origin,
                                                          const RequestFrame& frame, Call call,
                                                          std::uint64_t deadline_ms) {
    HeldRequest held{origin, frame, std::make_shared<const std::string>(as_text(frame.body)),
                     std::move(call), deadline_ms};
    held.frame.body = as_bytes(*held.body);
    return held;
}

void MainLoopRequests::execute(const RequestOrigin& origin, const RequestFrame& frame, Call call) {
    Session& session = sessions_[origin.connection];
    session.has_input_ended = origin.has_input_ended;
    const std::uint64_t deadline_ms = context_.loop.now_ms() + broker::GroupRouter::kWaitMs;
    if (session.is_waiting && needs_group_coordinator(frame.key()))
        return session.held.push_back(held_copy(origin, frame, std::move(call), deadline_ms));
    dispatch(origin, frame, std::move(call), deadline_ms);
}

void MainLoopRequests::release(ConnectionId connection, bool is_metadata_current) {
    auto found = sessions_.find(connection);
    if (found != sessions_.end()) found->second.is_waiting = false;
    for (; found != sessions_.end() && !found->second.is_waiting && !found->second.held.empty();
         found = sessions_.find(connection)) {
        HeldRequest next = std::move(found->second.held.front());
        found->second.held.pop_front();
        next.origin.has_input_ended = found->second.has_input_ended;
        found->second.has_missed_barrier = next.frame.key() == ApiKey::kOffsetFetch &&
                                           next.deadline_ms == 0 && !is_metadata_current;
        // The service connects again, and so repeats the check of its fence.
        if (next.deadline_ms == 0 && !is_metadata_current && is_standby_commit(next.frame) &&
            context_.broker.group_router().has_logs())
            next.call.slot.close();
        else
            dispatch(next.origin, next.frame, std::move(next.call), next.deadline_ms);
    }
}

void MainLoopRequests::dispatch(const RequestOrigin& origin, const RequestFrame& frame, Call call,
                                std::uint64_t deadline_ms) {
    Session& session = sessions_.at(origin.connection);
    if (context_.guard != nullptr) {
        context_.guard->catch_up();
        if (session.caller == nullptr)
            session.caller =
                std::make_shared<Caller>(*context_.guard, origin.peer, origin.listener_name());
        if (session.caller->name() != origin.principal) session.caller->set_name(origin.principal);
        session.caller->set_client_id(frame.client_id ? std::string_view(*frame.client_id) : "");
    }
    call.asker = Asker(session.caller);
    const Status status = with_types(frame.key(), [&]<class Request, class Response>() -> Status {
        constexpr ApiKey kKey = Request::kKey;
        if constexpr (kKey == ApiKey::kProduce || kKey == ApiKey::kFetch ||
                      kKey == ApiKey::kListOffsets || kKey == ApiKey::kSaslHandshake ||
                      kKey == ApiKey::kSaslAuthenticate)
            return Error{Errc::kUnsupported, "this API does not run on the main loop"};
        else if constexpr (needs_current_metadata(kKey) && !needs_group_coordinator(kKey))
            return handle_on_current_metadata<Request, Response>(context_, frame, call);
        else
            return decode_and_handle<Request, Response>(origin, session, frame, call, deadline_ms);
    });
    if (origin.has_input_ended) end_input(origin.connection);
    if (status) return;
    shared_.loops.front()->report_malformed(origin.peer, status.error().message);
    call.traffic->counts.errors = 1;
    call.slot.close();
}

void MainLoopRequests::end_input(ConnectionId connection) {
    const auto found = sessions_.find(connection);
    if (found == sessions_.end()) return;
    found->second.has_input_ended = true;
    send_to_another_coordinator<JoinGroupResponse>(found->second.joins);
    send_to_another_coordinator<SyncGroupResponse>(found->second.syncs);
    if (broker::ShareGroups* const groups = context_.broker.share_groups())
        groups->sessions().hurry(connection);
}

void MainLoopRequests::forget(ConnectionId connection) {
    sessions_.erase(connection);
    if (broker::ShareGroups* const groups = context_.broker.share_groups())
        groups->sessions().disconnect(connection);
}

}  // namespace walrus::node::kafka
