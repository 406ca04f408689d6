#include "walrus/client/backup/between_commits.h"

#include <algorithm>

#include "walrus/protocol/kafka/cluster_messages.h"
#include "walrus/protocol/kafka/transaction_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

Error never_still() {
    return {Errc::kTimeout,
            "cannot take a consistent backup because transactions kept committing; run the backup "
            "as a principal with the ALTER permission on the cluster, or increase --timeout"};
}

// What changes with each commit; empty where the server has no transactions.
Result<std::string> commit_stamp(KafkaNodes& nodes, const char* wish) {
    const auto link = nodes.controller();
    if (!link) return link.error();
    const auto offered = (*link)->ask<ApiVersionsResponse>(ApiVersionsRequest{}, 0);
    if (!offered) return offered.error();
    if (std::ranges::count(offered->api_keys, static_cast<std::int16_t>(ApiKey::kListTransactions),
                           &ApiVersionRange::key) == 0)
        return std::string();
    // The producer id says that this client lists the groups of all coordinators.
    const auto answer = (*link)->ask<ListTransactionsResponse>(
        ListTransactionsRequest{.states = {wish}, .producer_ids = {0}}, 0);
    if (!answer) return answer.error();
    if (answer->error == ErrorCode::kConcurrentTransactions) return never_still();
    if (answer->error != ErrorCode::kNone)
        return kafka_error(answer->error, "cannot pause transaction commits");
    // Other servers hand back the wish, which they do not know.
    const std::vector<std::string>& told = answer->unknown_states;
    return told.empty() || told.front() == wish ? std::string() : told.front();
}

}  // namespace

Status between_commits(KafkaNodes& nodes, const std::function<Status()>& look) {
    const Status done = nodes.persist([&]() -> Status {
        const auto before = commit_stamp(nodes, kHoldCommits);
        if (!before) return before.error();
        // Only Walrus has a stamp.  Its controller has just confirmed that it is up to date.
        if (!before->empty()) nodes.follow_controller();
        WALRUS_RETURN_IF_ERROR(look());
        const auto after = commit_stamp(nodes, kHoldCommits);
        if (!after) return after.error();
        return *before == *after ? Status() : never_still();
    });
    // A hold also ends by itself.
    static_cast<void>(commit_stamp(nodes, kReleaseCommits).has_value());
    return done;
}

}  // namespace walrus::client::backup
