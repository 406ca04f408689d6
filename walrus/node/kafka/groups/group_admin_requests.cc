// ListGroups, DescribeGroups and DeleteGroups.  Each may concern every group of the cluster, so
// each works in slices.
#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <set>

#include "walrus/node/kafka/groups/group_list_response.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/node/kafka/share/share_access.h"
#include "walrus/node/kafka/waiting_answer.h"

namespace walrus::node::kafka {
namespace {

// From this version of DescribeGroups, an unknown group is an error.
constexpr std::int16_t kUnknownGroupIsError = 6;
// DeleteGroups waits for this many deletions before it begins the next.
constexpr std::size_t kGroupsDeletedAtOnce = 128;

// Returns true if the filter is empty or contains the word.  Kafka ignores the case.
bool passes_filter(const std::vector<std::string>& filter, std::string_view word) {
    const auto same = [](char a, char b) {
        return std::tolower(static_cast<unsigned char>(a)) ==
               std::tolower(static_cast<unsigned char>(b));
    };
    return filter.empty() || std::ranges::any_of(filter, [&](const std::string& wanted) {
               return std::ranges::equal(wanted, word, same);
           });
}

// Returns false for a group with group.protocol=consumer that subscribes to a topic which the
// client may not describe.  Kafka never describes such groups with DescribeGroups.  We do it for
// older clients, with the ACLs that ConsumerGroupDescribe requires.
bool sees_topics_of_group(const Context& context, const Asker& asker, const std::string& name) {
    const broker::ConsumerGroup* const group = context.groups.consumer_group(name);
    return group == nullptr || std::ranges::all_of(group->topics(), [&](const auto& topic) {
               return asker.sees(Resource::kTopic, topic.first);
           });
}

void write_members(const std::vector<broker::MemberDescription>& members, ReplyBuilder& out) {
    out.write_length(members.size());
    for (const broker::MemberDescription& member : members) {
        const wire::DescribedMember described{.member_id = member.member_id,
                                              .group_instance_id = member.instance_id,
                                              .client_id = member.client_id,
                                              .client_host = member.client_host,
                                              .assignment = as_bytes(member.assignment)};
        out.write_replacing(described, described.metadata,
                            [&] { out.write_bytes(member.metadata_prefix, member.metadata); });
    }
}

void describe_group(const std::string& name, bool includes_operations,
                    GroupListResponse<wire::DescribeGroupsResponse>& list) {
    const Context& context = list.context();
    const Asker& asker = list.call().asker;
    wire::DescribedGroup described{.error = context.groups.ownership(name), .group_id = name};
    if (list.is_full()) described.error = ErrorCode::kInvalidRequest;
    if (!asker.may(Operation::kDescribe, Resource::kGroup, name))
        described.error = ErrorCode::kGroupAuthorizationFailed;
    ReplyBuilder& out = list.add();
    if (described.error != ErrorCode::kNone) return out.write(described);
    std::optional<broker::GroupDescription> group;
    if (sees_topics_of_group(context, asker, name)) group = context.groups.describe(name);
    if (!group) {
        described.state = "Dead";  // Kafka's state of a group that it does not know.
        if (list.call().version >= kUnknownGroupIsError) {
            described.error = ErrorCode::kGroupIdNotFound;
            described.error_message = missing_group_message(context, name, "classic");
        } else if (includes_operations) {
            described.authorized_operations = asker.operations_on(Resource::kGroup, name);
        }
        return out.write(described);
    }
    described.state = broker::group_state_name(group->state);
    described.protocol_type = group->protocol_type;
    // During a rebalance, the members have not agreed on a protocol yet.
    if (group->state == broker::GroupState::kPreparingRebalance ||
        group->state == broker::GroupState::kCompletingRebalance) {
        group->protocol.clear();
        for (broker::MemberDescription& member : group->members) {
            member.metadata.clear();
            member.metadata_prefix = nullptr;
        }
    }
    described.protocol_data = group->protocol;
    if (includes_operations)
        described.authorized_operations = asker.operations_on(Resource::kGroup, name);
    out.write_replacing(described, described.members, [&] { write_members(group->members, out); });
}

// Returns the first id after `after` that a group of any type may have, or "".
std::string next_group_id(const Context& context, const std::string& after) {
    broker::ShareGroups* const shares = available_share_groups(context);
    const auto share = shares == nullptr ? std::nullopt : shares->coordinator().group_after(after);
    const auto consumer = context.groups.group_after(after);
    return share && (!consumer || *share < *consumer) ? *share : consumer.value_or("");
}

std::optional<wire::ListedGroup> listed_group(const Context& context, const std::string& name) {
    broker::ShareGroups* const shares = available_share_groups(context);
    if (const auto* const share = shares == nullptr ? nullptr : shares->coordinator().find(name))
        return wire::ListedGroup{name, "share", share->members().empty() ? "Empty" : "Stable",
                                 "share"};
    const std::optional<broker::GroupSummary> group = context.groups.summary(name);
    if (!group) return std::nullopt;
    return wire::ListedGroup{name, group->protocol_type,
                             std::string(broker::group_state_name(group->state)),
                             group->is_consumer_group ? "consumer" : "classic"};
}

using GroupDeletion = std::shared_ptr<WaitingAnswer<wire::DeleteGroupsResponse>>;

// Deletes one slice of the response's groups, starting at `first`, and then the next slice.
void delete_groups(const Context& context, const GroupDeletion& answer, std::size_t first) {
    auto& results = answer->response.results;
    const std::size_t end = std::min(results.size(), first + kGroupsDeletedAtOnce);
    const auto unfinished = std::make_shared<std::size_t>(end - first);
    for (std::size_t i = first; i < end; ++i) {
        const auto done = [context, answer, unfinished, i, end](ErrorCode error) {
            answer->response.results[i].error = error;
            if (--*unfinished > 0 || end == answer->response.results.size()) return;
            context.loop.post([context, answer, end] {
                if (!context.alive.expired()) delete_groups(context, answer, end);
            });
        };
        const std::string& name = results[i].group_id;
        if (!answer->asker().may(Operation::kDelete, Resource::kGroup, name))
            done(ErrorCode::kGroupAuthorizationFailed);
        else if (context.groups.ownership(name) == ErrorCode::kNone &&
                 is_share_group(context, name))
            context.broker.share_groups()->coordinator().remove(name, done);
        else
            context.groups.remove(name, done);
    }
}

}  // namespace

std::string missing_group_message(const Context& context, const std::string& group,
                                  std::string_view type) {
    const std::string name = group.substr(0, kMaxMessage);
    if (is_share_group(context, group) || context.groups.summary(group))
        return fmt::format("Group {} is not a {} group.", name, type);
    return fmt::format("Group {} not found.", name);
}

// Clients ask every broker, and each broker lists the groups that it coordinates.
void handle(const Context& context, wire::ListGroupsRequest request, Call call) {
    if (context.groups.listing_refusal() == ErrorCode::kNotCoordinator)
        return call.answer(wire::ListGroupsResponse());
    using List = GroupListResponse<wire::ListGroupsResponse>;
    auto step = [request = std::move(request), last = std::string(),
                 changes = context.groups.coordinator_changes()](List& list) mutable {
        broker::GroupCoordinator& groups = list.context().groups;
        ErrorCode error = last.empty() ? groups.listing_refusal() : ErrorCode::kNone;
        if (groups.coordinator_changes() != changes) error = ErrorCode::kNotCoordinator;
        if (error != ErrorCode::kNone) {
            // The list is incomplete, and clients do not retry after NOT_COORDINATOR here.
            list.response().error =
                error == ErrorCode::kNotCoordinator ? ErrorCode::kCoordinatorLoadInProgress : error;
            return false;
        }
        last = next_group_id(list.context(), last);
        if (last.empty()) return false;
        // Every broker knows the share groups of all coordinators.
        if (groups.ownership(last) == ErrorCode::kNotCoordinator) return true;
        const Asker& asker = list.call().asker;
        if (!asker.sees(Resource::kCluster) && !asker.sees(Resource::kGroup, last)) return true;
        const std::optional<wire::ListedGroup> group = listed_group(list.context(), last);
        if (group && passes_filter(request.states_filter, group->state) &&
            passes_filter(request.types_filter, group->type))
            list.add().write(*group);
        return true;
    };
    List::respond(context, std::move(call), std::move(step));
}

void handle(const Context& context, wire::DescribeGroupsRequest request, Call call) {
    using List = GroupListResponse<wire::DescribeGroupsResponse>;
    auto step = [request = std::move(request), next = std::size_t{0},
                 seen = std::set<std::string>()](List& list) mutable {
        if (next == request.groups.size()) return false;
        const auto [name, is_new] = seen.insert(std::move(request.groups[next++]));
        if (is_new) describe_group(*name, request.include_authorized_operations, list);
        return true;
    };
    List::respond(context, std::move(call), std::move(step));
}

void handle(const Context& context, wire::DeleteGroupsRequest request, Call call) {
    const GroupDeletion answer = make_waiting_answer<wire::DeleteGroupsResponse>(std::move(call));
    answer->response.results.reserve(request.group_ids.size());
    for (std::string& group : request.group_ids)
        answer->response.results.push_back({std::move(group), ErrorCode::kCoordinatorNotAvailable});
    delete_groups(context, answer, 0);
}

}  // namespace walrus::node::kafka
