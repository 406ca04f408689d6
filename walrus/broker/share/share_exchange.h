// ShareExchange: one ShareFetch or ShareAcknowledge request, from its arrival to its response.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "walrus/broker/share/share_partition.h"
#include "walrus/broker/share/share_sessions.h"

namespace walrus::broker {

// What a broker remembers of one member between its requests.
struct ShareSession {
    std::string group = {};
    std::string member = {};
    LockOwner owner = 0;
    // The session ends with the last connection that has used it.  A request on a connection that
    // the member has abandoned can arrive after those on its next connection.
    std::set<std::uint64_t> connections = {};
    std::int32_t next_epoch = 0;
    // The partitions that the member fetches.  A value is null or closed until it is needed.
    std::map<SharePartitionId, std::shared_ptr<SharePartition>> partitions = {};
    // The partitions in which it may hold locks.  They include forgotten ones.
    std::map<SharePartitionId, std::weak_ptr<SharePartition>> locked = {};
    SharePartitionId last_served = {};  // The next fetch begins after it.
    std::weak_ptr<ShareExchange> running = {};
    std::uint32_t lock_ms = 0;  // From the group's configs, in this version of them.
    cluster::Index config_version = UINT64_MAX;
};

// Used on the main loop.  Its timer and its pending acknowledgements keep it alive.
class ShareExchange : public std::enable_shared_from_this<ShareExchange> {
public:
    ShareExchange(ShareContext& context, ShareSessions& sessions,
                  std::shared_ptr<ShareSession> session, ShareRequest request, ShareCallback done);

    void start();
    // Acquires nothing more, and responds as soon as the acknowledgements are durable.
    void stop_fetching();

private:
    using ErrorCode = protocol::kafka::ErrorCode;

    struct Candidate {
        SharePartitionId id;
        std::shared_ptr<SharePartition> partition;
        SharedRun run = {};
    };

    // Makes `partition` the open state for `id`.  It stays null, without an error, if this broker
    // does not know the group yet.
    ErrorCode resolve(const SharePartitionId& id, std::shared_ptr<SharePartition>& partition);
    void acknowledge(const SharePartitionId& id, DeliveryWindow::Acknowledgements batches);
    // Returns the partition's result, with the current leader if `error` calls for it.
    SharePartitionResult& result_of(const SharePartitionId& id, ErrorCode error);

    // Prepares the partitions that have records, or waits for some.
    void fetch();
    // Collects the next partitions with a backlog.  Returns false if a partition has an error.
    bool find_candidates();
    void on_prepared(std::size_t index, ErrorCode error, SharedRun run);
    void acquire();
    void set_timer(std::uint64_t delay_ms);
    void respond_if_complete();

    ShareContext& context_;
    ShareSessions& sessions_;
    const std::shared_ptr<ShareSession> session_;
    const ShareRequest request_;
    const std::uint64_t number_;
    ShareCallback done_;
    ShareResult result_;
    std::size_t unconfirmed_ = 1;  // It counts start() too.

    bool is_fetching_ = false;
    ShareDemand demand_;
    std::uint64_t deadline_ms_ = 0;
    net::TimerId timer_ = 0;
    std::uint64_t round_ = 0;  // A preparation of an earlier round is ignored.
    std::vector<Candidate> candidates_;
    std::size_t preparing_ = 0;
    bool has_prepared_run_ = false;
    std::shared_ptr<SharePartition::Waiter> waiter_;
};

}  // namespace walrus::broker
