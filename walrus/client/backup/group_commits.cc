#include "walrus/client/backup/group_commits.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "walrus/protocol/kafka/offset_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kOffsetCommitVersion = 6;
// A broker executes one commit of a connection at a time, but those of several connections share a
// synced write.  A new connection pays off only after many commits.
constexpr std::size_t kCommitsPerRound = 64;
constexpr std::size_t kGroupsPerCommitLink = 50;

// The commit has no leader epochs, because those of the old cluster mean nothing in the new one.
Status send_commit(KafkaLink& coordinator, const Group& group) {
    OffsetCommitRequest request{.group_id = group.name};
    for (const GroupOffset& at : group.offsets) {
        if (request.topics.empty() || request.topics.back().name != at.topic)
            request.topics.push_back({.name = at.topic});
        request.topics.back().partitions.push_back(
            {.index = at.partition, .committed_offset = at.offset, .metadata = at.metadata});
    }
    return coordinator.send(request, kOffsetCommitVersion);
}

Error commit_error(ErrorCode code, const Group& group) {
    Error error = kafka_error(code, "cannot commit the offsets of consumer group " + group.name);
    if (code == ErrorCode::kGroupIdNotFound)
        return {Errc::kAlreadyExists,
                fmt::format("{}; if a share group has this id, remove that group with "
                            "`walrus-cli groups delete`",
                            error.message)};
    if (error.code == Errc::kBusy)
        error.message += "; the group has members, so stop its consumers and run the command again";
    return error;
}

Status receive_commit(KafkaLink& coordinator, const Group& group) {
    const auto response = coordinator.receive<OffsetCommitResponse>();
    if (!response) return response.error();
    for (const OffsetCommitTopicResponse& topic : response->topics)
        for (const OffsetCommitPartitionResponse& partition : topic.partitions)
            if (partition.error != ErrorCode::kNone) return commit_error(partition.error, group);
    return {};
}

Status commit_one_group(KafkaNodes& nodes, const Group& group) {
    const auto link = nodes.coordinator(group.name);
    if (!link) return link.error();
    WALRUS_RETURN_IF_ERROR(send_commit(**link, group));
    return receive_commit(**link, group);
}

// Further connections to the coordinators, on which the commits of several groups run in parallel.
class CommitLinks {
public:
    CommitLinks(KafkaNodes& nodes, std::size_t max_links_per_broker)
        : nodes_(nodes), max_links_per_broker_(max_links_per_broker) {}

    // Tries each commit once, and returns which have succeeded.  It skips a group whose coordinator
    // is not cached or accepts no further connection.
    std::vector<bool> commit(std::span<const Group> groups) {
        std::vector<KafkaLink*> used(groups.size());
        std::map<std::int32_t, std::size_t> commits_by_broker;
        for (std::size_t i = 0; i < groups.size(); ++i) {
            if (!nodes_.knows_coordinator(groups[i].name, false)) continue;
            const std::int32_t broker = *nodes_.find_coordinator(groups[i].name, false);
            KafkaLink* const link = link_to(broker, commits_by_broker[broker]++);
            if (link != nullptr && send_commit(*link, groups[i])) used[i] = link;
        }
        std::vector<bool> is_committed(groups.size());
        for (std::size_t i = 0; i < groups.size(); ++i)
            is_committed[i] = used[i] != nullptr && receive_commit(*used[i], groups[i]);
        for (auto& [broker, pool] : pools_)
            pool.is_full |=
                std::erase_if(pool.links, [](const auto& link) { return link->lost(); }) > 0;
        return is_committed;
    }

private:
    struct Pool {
        std::vector<std::unique_ptr<KafkaLink>> links;
        bool is_full = false;  // The broker has rejected or closed a connection.
    };

    // Returns the connection for a broker's commit with this number, and opens it if the limit
    // allows.  Returns null if there is none.
    KafkaLink* link_to(std::int32_t broker, std::size_t number) {
        Pool& pool = pools_[broker];
        if (number >= pool.links.size() && pool.links.size() < max_links_per_broker_ &&
            !pool.is_full) {
            auto link = nodes_.connect(broker);
            pool.is_full = !link;
            if (link) pool.links.push_back(std::make_unique<KafkaLink>(*std::move(link)));
        }
        return pool.links.empty() ? nullptr : pool.links[number % pool.links.size()].get();
    }

    KafkaNodes& nodes_;
    const std::size_t max_links_per_broker_;
    std::map<std::int32_t, Pool> pools_;
};

}  // namespace

Status commit_offsets(KafkaNodes& nodes, std::span<const Group> groups, const OnCommit& on_commit) {
    const std::size_t wanted_links = groups.size() / kGroupsPerCommitLink;
    CommitLinks links(nodes, wanted_links < 2 ? 0 : wanted_links);
    while (!groups.empty()) {
        const auto round = groups.first(std::min(groups.size(), kCommitsPerRound));
        groups = groups.subspan(round.size());
        std::vector<std::string> names;
        for (const Group& group : round) names.push_back(group.name);
        WALRUS_RETURN_IF_ERROR(
            nodes.persist([&] { return nodes.look_up_coordinators(names, false); }));
        const std::vector<bool> is_committed = links.commit(round);
        for (std::size_t i = 0; i < round.size(); ++i) {
            const auto retry = [&] { return commit_one_group(nodes, round[i]); };
            WALRUS_RETURN_IF_ERROR(
                on_commit(round[i], is_committed[i] ? Status() : nodes.persist(retry)));
        }
    }
    return {};
}

}  // namespace walrus::client::backup
