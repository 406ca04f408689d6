// ShareSessions: serves ShareFetch and ShareAcknowledge for the partitions that this broker leads.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>

#include "walrus/broker/share/share_request.h"

namespace walrus::broker {

class ShareExchange;
class SharePartition;
struct ShareContext;
struct ShareSession;

// Used on the main loop.  `context` must outlive it.
class ShareSessions {
public:
    using Partitions =
        std::map<std::pair<std::uint64_t, std::string>, std::shared_ptr<SharePartition>>;

    explicit ShareSessions(ShareContext& context) : context_(context) {}

    // Calls `done` once the acknowledgements are durable and the fetch has records or is due.
    void execute(ShareRequest request, ShareCallback done);
    // Ends the wait of the connection's fetch.
    void hurry(std::uint64_t connection);
    // Closes the connection's sessions, which releases their records.
    void disconnect(std::uint64_t connection);
    std::size_t size() const { return sessions_.size(); }

    // Returns the open state of the group in a partition that this broker leads.  Returns null if
    // the group is unknown, or if there is no space for a new state.
    std::shared_ptr<SharePartition> open(const std::string& group, std::uint64_t partition);
    // They are ordered by partition id, and include closed ones until free_idle() has seen them.
    const Partitions& partitions() const { return partitions_; }
    void topic_changed(std::uint64_t partition);
    void free_idle();
    void close();

private:
    using SessionKey = std::pair<std::string, std::string>;  // The group and the member.

    // Opens or continues the request's session.  Returns null after setting an error in `result`.
    std::shared_ptr<ShareSession> enter(const ShareRequest& request, ShareResult& result);
    void end_session(const std::shared_ptr<ShareSession>& session);
    void unbind(const ShareSession& session);

    ShareContext& context_;
    Partitions partitions_;
    std::map<SessionKey, std::shared_ptr<ShareSession>> sessions_;
    std::unordered_multimap<std::uint64_t, std::shared_ptr<ShareSession>> by_connection_;
    std::uint64_t last_owner_ = 0;
};

}  // namespace walrus::broker
