#include "walrus/broker/share/share_sessions.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "walrus/broker/share/share_exchange.h"

namespace walrus::broker {
namespace {

using protocol::kafka::ErrorCode;
using protocol::kafka::kClosesShareSession;
using protocol::kafka::kOpensShareSession;

// A session may name so many partitions that this broker does not know.
constexpr std::size_t kMaxUnknownPartitions = 1'000;

// Returns the size that the session would have after the request, or more if it repeats partitions.
std::size_t partitions_after(const ShareSession& session, const ShareRequest& request) {
    std::size_t count = session.partitions.size();
    for (const protocol::kafka::ShareRequestTopic& topic : request.fetch.topics)
        for (const protocol::kafka::ShareRequestPartition& partition : topic.partitions)
            count += session.partitions.contains({topic.id, partition.index}) ? 0U : 1U;
    return count;
}

// Returns why the request is invalid, or null.
const char* share_request_fault(const ShareRequest& request) {
    const protocol::kafka::ShareFetchRequest& fetch = request.fetch;
    const auto is_id = [](const std::optional<std::string>& id) {
        return id && !id->empty() && id->size() <= cluster::kMaxNameBytes;
    };
    if (!is_id(fetch.group_id) || !is_id(fetch.member_id))
        return "the group id and the member id must have 1 to 1024 bytes";
    if (fetch.is_renewal && (fetch.max_bytes != 0 || fetch.min_bytes != 0 ||
                             fetch.max_records != 0 || fetch.max_wait_ms != 0))
        return "a request that renews locks must not fetch records or wait";
    if (fetch.acquire_mode != protocol::kafka::ShareAcquireMode::kBatchOptimized &&
        fetch.acquire_mode != protocol::kafka::ShareAcquireMode::kRecordLimit)
        return "the acquire mode is unknown";
    for (const protocol::kafka::ShareRequestTopic& topic : fetch.topics)
        for (const protocol::kafka::ShareRequestPartition& partition : topic.partitions)
            if (request.is_fetch && fetch.session_epoch == kOpensShareSession &&
                !partition.acknowledgements.empty())
                return "the request that opens a share session must not acknowledge records";
    return nullptr;
}

}  // namespace

std::shared_ptr<ShareSession> ShareSessions::enter(const ShareRequest& request,
                                                   ShareResult& result) {
    const auto fail = [&result](ErrorCode error, std::string message) {
        result = {error, std::move(message)};
        return nullptr;
    };
    if (const char* const fault = share_request_fault(request))
        return fail(ErrorCode::kInvalidRequest, fault);
    const std::int32_t epoch = request.fetch.session_epoch;
    const SessionKey key(*request.fetch.group_id, *request.fetch.member_id);
    auto found = sessions_.find(key);
    if (epoch == kOpensShareSession && !request.is_fetch)
        return fail(ErrorCode::kInvalidShareSessionEpoch, "only ShareFetch opens a share session");
    if (found == sessions_.end() && epoch != kOpensShareSession)
        return fail(ErrorCode::kShareSessionNotFound, "the member has no share session");
    if (found == sessions_.end()) {
        if (sessions_.size() >= context_.options().max_sessions) {
            const std::string message = fmt::format(
                "the broker has reached its limit of {} share sessions; raise "
                "group_share_max_share_sessions",
                context_.options().max_sessions);
            context_.warn(message);
            return fail(ErrorCode::kShareSessionLimitReached, message);
        }
        const ShareSession fresh{key.first, key.second, ++last_owner_};
        found = sessions_.emplace(key, std::make_shared<ShareSession>(fresh)).first;
    }
    std::shared_ptr<ShareSession> session = found->second;
    if (epoch != kOpensShareSession && epoch != kClosesShareSession && epoch != session->next_epoch)
        return fail(ErrorCode::kInvalidShareSessionEpoch,
                    fmt::format("the share session expects epoch {}", session->next_epoch));
    if (const auto running = session->running.lock()) running->stop_fetching();
    if (session->connections.insert(request.connection).second)
        by_connection_.emplace(request.connection, session);
    if (epoch == kOpensShareSession) session->partitions.clear();
    const std::size_t size = partitions_after(*session, request);
    if (size > session->partitions.size() &&
        size > context_.core.state().data().topics.size() + kMaxUnknownPartitions) {
        end_session(session);
        return fail(ErrorCode::kShareSessionNotFound,
                    "the share session was closed, because it named too many unknown partitions");
    }
    session->next_epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    return session;
}

void ShareSessions::execute(ShareRequest request, ShareCallback done) {
    constexpr std::uint64_t kSessionLimitDelayMs = 500;
    if (!context_.is_open())
        return done({ErrorCode::kShareSessionNotFound, "the broker is shutting down"});
    ShareResult failure;
    const std::shared_ptr<ShareSession> session = enter(request, failure);
    // Clients repeat such a request immediately.
    if (failure.error == ErrorCode::kShareSessionLimitReached)
        return context_.core.later([done, failure] { done(failure); }, kSessionLimitDelayMs);
    if (session == nullptr) return done(failure);
    const bool closes = request.fetch.session_epoch == kClosesShareSession;
    const auto exchange = std::make_shared<ShareExchange>(context_, *this, session,
                                                          std::move(request), std::move(done));
    session->running = exchange;
    exchange->start();
    if (closes) end_session(session);
}

void ShareSessions::unbind(const ShareSession& session) {
    for (const std::uint64_t connection : session.connections) {
        const auto [first, last] = by_connection_.equal_range(connection);
        const auto found = std::find_if(
            first, last, [&](const auto& each) { return each.second.get() == &session; });
        if (found != last) by_connection_.erase(found);
    }
}

void ShareSessions::end_session(const std::shared_ptr<ShareSession>& session) {
    unbind(*session);
    const auto found = sessions_.find({session->group, session->member});
    if (found != sessions_.end() && found->second == session) sessions_.erase(found);
    if (const auto running = session->running.lock()) running->stop_fetching();
    // A partition owns the session through a pending acknowledgement, which may never complete.
    session->partitions.clear();
    for (const auto& [id, weak] : std::exchange(session->locked, {}))
        if (const auto partition = weak.lock()) partition->release(session->owner);
}

void ShareSessions::hurry(std::uint64_t connection) {
    std::vector<std::shared_ptr<ShareExchange>> running;
    const auto [first, last] = by_connection_.equal_range(connection);
    for (auto at = first; at != last; ++at)
        if (auto exchange = at->second->running.lock()) running.push_back(std::move(exchange));
    for (const std::shared_ptr<ShareExchange>& exchange : running) exchange->stop_fetching();
}

void ShareSessions::disconnect(std::uint64_t connection) {
    while (const auto bound = by_connection_.extract(connection)) {
        bound.mapped()->connections.erase(connection);
        if (bound.mapped()->connections.empty()) end_session(bound.mapped());
    }
}

std::shared_ptr<SharePartition> ShareSessions::open(const std::string& group,
                                                    std::uint64_t partition) {
    const auto found = partitions_.find({partition, group});
    if (found != partitions_.end() && found->second->check()) return found->second;
    ClusterPartitionView* const log = context_.find_partition(partition);
    const bool has_state =
        context_.core.state().note(cluster::share_state_note(group, partition)).version != 0;
    if (log == nullptr || !context_.has_group(group) ||
        (!has_state && !context_.admit_state(group)))
        return nullptr;
    auto opened = std::make_shared<SharePartition>(context_, group, log->shared_from_this());
    partitions_[{partition, group}] = opened;
    opened->start();
    return opened;
}

void ShareSessions::topic_changed(std::uint64_t partition) {
    for (auto at = partitions_.lower_bound({partition, ""});
         at != partitions_.end() && at->first.first == partition; ++at)
        at->second->check();
}

void ShareSessions::free_idle() {
    std::erase_if(partitions_, [](const auto& each) {
        if (!each.second->maintain()) return false;
        each.second->close();
        return true;
    });
}

void ShareSessions::close() {
    for (const auto& [key, partition] : std::exchange(partitions_, {})) partition->close();
    while (!by_connection_.empty()) disconnect(by_connection_.begin()->first);
}

}  // namespace walrus::broker
