// MainLoopRequests: executes all Kafka APIs except Produce, Fetch and SASL.
//
// These APIs need the metadata or a coordinator, which live on the main loop.  The connection's
// loop has already authenticated the client and applied its quotas.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "walrus/node/kafka/connections/loop_service.h"
#include "walrus/node/kafka/producing/end_txn_guard.h"

namespace walrus::node::kafka {

struct StandaloneCommit;

// What the main loop needs to know about the connection of a request.
struct RequestOrigin {
    ConnectionId connection = 0;
    std::string peer = {};
    const Listener* listener = nullptr;
    std::string principal = {};
    bool has_input_ended = false;
    std::uint64_t fetch_allowance_bytes = UINT64_MAX;  // It is set for ShareFetch.

    // Returns the name of the listener, as the metrics and the audit log have it.
    std::string listener_name() const;
};

// Used on the main loop.
class MainLoopRequests {
public:
    MainLoopRequests(SharedService& shared, Context context)
        : shared_(shared), context_(std::move(context)) {}

    // Executes a request, and responds through `call`.  A malformed request closes the connection.
    void execute(const RequestOrigin& origin, const protocol::kafka::RequestFrame& frame,
                 Call call);
    // Responds to the connection's requests that wait for records or for other members of a group.
    void end_input(ConnectionId connection);
    // Also closes the connection's share sessions.
    void forget(ConnectionId connection);

private:
    // A request for a group that is executed later.
    struct HeldRequest {
        RequestOrigin origin;
        protocol::kafka::RequestFrame frame;
        std::shared_ptr<const std::string> body;  // The frame refers to it.
        Call call;
        std::uint64_t deadline_ms = 0;
    };
    struct Session {
        // The first request waits for its coordinator, and the others must not overtake it.
        std::deque<HeldRequest> held;
        std::shared_ptr<Caller> caller;  // It is null if nothing is checked.
        std::vector<std::weak_ptr<Call>> joins;
        std::vector<std::weak_ptr<Call>> syncs;
        std::shared_ptr<StandaloneCommit> last_commit;
        bool has_input_ended = false;
        bool is_waiting = false;
        bool has_missed_barrier = false;  // It describes the request that release() executes.
    };

    // Executes the request, or makes it the session's first held request if it has to wait for its
    // coordinator.  It waits until `deadline_ms` at most, and not at all if that is 0.
    void dispatch(const RequestOrigin& origin, const protocol::kafka::RequestFrame& frame,
                  Call call, std::uint64_t deadline_ms);
    // kInvalidArgument: the request is malformed, and `call` has not been used.
    template <class Request, class Response>
    Status decode_and_handle(const RequestOrigin& origin, Session& session,
                             const protocol::kafka::RequestFrame& frame, Call& call,
                             std::uint64_t deadline_ms);
    template <class Request>
    void handle_request(const RequestOrigin& origin, Session& session,
                        const protocol::kafka::RequestFrame& frame, Request request, Call& call);
    static HeldRequest held_copy(const RequestOrigin& origin,
                                 const protocol::kafka::RequestFrame& frame, Call call,
                                 std::uint64_t deadline_ms);
    // Executes the connection's held requests after the wait of the first, until another must wait.
    void release(ConnectionId connection, bool is_metadata_current);

    SharedService& shared_;
    const Context context_;
    std::unordered_map<ConnectionId, Session> sessions_;
    EndTxnGuard end_txn_guard_;
};

}  // namespace walrus::node::kafka
