#include "walrus/client/kafka_groups.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "walrus/client/group_listing.h"
#include "walrus/client/internal_topics.h"
#include "walrus/client/kafka_admin_parts.h"
#include "walrus/client/kafka_link.h"

namespace walrus::client {
namespace {

using RdDeleteGroup = std::unique_ptr<rd_kafka_DeleteGroup_t, RdFree<rd_kafka_DeleteGroup_destroy>>;
using RdNewOffsets = std::unique_ptr<rd_kafka_AlterConsumerGroupOffsets_t,
                                     RdFree<rd_kafka_AlterConsumerGroupOffsets_destroy>>;
using RdGroupOffsets = std::unique_ptr<rd_kafka_ListConsumerGroupOffsets_t,
                                       RdFree<rd_kafka_ListConsumerGroupOffsets_destroy>>;

const char* or_empty(const char* text) {
    return text == nullptr ? "" : text;
}

Error of(const rd_kafka_error_t* error, std::string_view what) {
    return rd_error(rd_kafka_error_code(error), what, rd_kafka_error_string(error));
}

GroupMember member_info(const rd_kafka_MemberDescription_t* member) {
    GroupMember info{.id = or_empty(rd_kafka_MemberDescription_consumer_id(member)),
                     .client_id = or_empty(rd_kafka_MemberDescription_client_id(member)),
                     .host = or_empty(rd_kafka_MemberDescription_host(member)),
                     .partitions = {}};
    const auto* assignment = rd_kafka_MemberDescription_assignment(member);
    const auto* partitions =
        assignment == nullptr ? nullptr : rd_kafka_MemberAssignment_partitions(assignment);
    for (int i = 0; partitions != nullptr && i < partitions->cnt; ++i)
        info.partitions.emplace_back(partitions->elems[i].topic, partitions->elems[i].partition);
    return info;
}

// Nothing when the server had no error for a group of that name and yet knows none.
bool is_unknown(const GroupDescription& group) {
    return group.members.empty() && group.positions.empty() &&
           (group.state == "Dead" || group.state == "Unknown");
}

// Returns null if the topic does not exist.
const TopicInfo* topic_named(const ClusterInfo& cluster, const std::string& name) {
    const auto found = std::ranges::lower_bound(cluster.topics, name, {}, &TopicInfo::name);
    return found != cluster.topics.end() && found->name == name ? &*found : nullptr;
}

// Adds the partitions without a committed offset, in the topics that have one.  A consumer that
// stopped early may not have reached them.
void add_unread_partitions(std::vector<GroupPosition>& positions, const ClusterInfo& cluster) {
    std::map<std::string, std::set<std::int32_t>> known;
    for (const GroupPosition& at : positions) known[at.topic].insert(at.partition);
    for (const auto& [name, partitions] : known)
        if (const TopicInfo* const topic = topic_named(cluster, name))
            for (const PartitionInfo& partition : topic->partitions)
                if (!partitions.contains(partition.id))
                    positions.push_back({.topic = name, .partition = partition.id});
}

using TopicOffsets = std::map<std::string, std::vector<PartitionOffsets>>;

// Sets the start and end offsets, and reads those of the topics that `known` lacks.
Status fill_ends(std::vector<GroupPosition>& positions, KafkaAdmin& admin,
                 const ClusterInfo& cluster, TopicOffsets& known) {
    for (GroupPosition& position : positions) {
        const TopicInfo* const topic = topic_named(cluster, position.topic);
        if (topic == nullptr) continue;
        if (!known.contains(position.topic)) {
            auto offsets = admin.offsets(*topic);
            if (!offsets) return std::move(offsets).error();
            known[position.topic] = std::move(*offsets);
        }
        const auto& offsets = known[position.topic];
        const auto found =
            std::ranges::lower_bound(offsets, position.partition, {}, &PartitionOffsets::partition);
        if (found == offsets.end() || found->partition != position.partition) continue;
        position.start = found->start;
        position.end = found->end;
    }
    return {};
}

void add_assignments(GroupDescription& group) {
    std::map<std::pair<std::string, std::int32_t>, std::vector<std::string>> assigned;
    for (const GroupMember& member : group.members)
        for (const auto& partition : member.partitions) assigned[partition].push_back(member.id);
    for (GroupPosition& at : group.positions)
        if (auto entry = assigned.extract({at.topic, at.partition}))
            at.members = std::move(entry.mapped());
    for (auto& [partition, members] : assigned)
        group.positions.push_back({.topic = partition.first,
                                   .partition = partition.second,
                                   .members = std::move(members)});
}

// Computes each lag that the broker has not reported.
void add_lags(GroupDescription& group) {
    for (GroupPosition& at : group.positions)
        if (!at.lag && (at.offset || group.type == GroupType::kConsumer))
            at.lag = std::max<std::int64_t>(0, at.end - std::max(at.start, at.offset.value_or(0)));
}

GroupMember share_member_info(const protocol::kafka::DescribedShareMember& member) {
    GroupMember info{member.member_id, member.client_id, member.client_host, {}};
    for (const auto& topic : member.assignment.topics)
        for (const std::int32_t partition : topic.partitions)
            info.partitions.emplace_back(topic.name, partition);
    std::ranges::sort(info.partitions);
    return info;
}

// Sends only ApiVersions, so that it works with brokers that are too old for KafkaNodes.
Result<bool> broker_offers(const KafkaOptions& options, protocol::kafka::ApiKey api) {
    const auto addresses = parse_addresses(options.bootstrap, kDefaultKafkaPort);
    if (!addresses) return addresses.error();
    Error last{Errc::kClosed, options.bootstrap + ": no broker accepts connections"};
    for (const Address& address : *addresses) {
        auto link = KafkaLink::connect(address, options);
        const auto version = link ? link->max_version(api) : link.error();
        if (version) return *version >= 0;
        last = version.error();
    }
    return last;
}

}  // namespace

template <class Request>
auto KafkaGroups::retry_admin_request(const Request& request) const -> decltype(request()) {
    constexpr std::uint32_t kPauseMs = 100;
    const std::uint64_t deadline_ns = TcpStream::deadline_ns(admin_.parts_->options.timeout_ms);
    while (true) {
        auto result = request();
        // rd_error() reports a coordinator that loads or is not available as kTimeout.
        if (result ||
            (result.error().code != Errc::kNotLeader && result.error().code != Errc::kTimeout) ||
            TcpStream::deadline_ns(kPauseMs) >= deadline_ns)
            return result;
        ::poll(nullptr, 0, kPauseMs);
    }
}

Result<KafkaNodes*> KafkaGroups::nodes() {
    if (nodes_ != nullptr) return nodes_.get();
    auto opened = KafkaNodes::open(admin_.parts_->options, KafkaNodes::Scope::kBrokers);
    if (!opened) return std::move(opened).error();
    nodes_ = std::move(*opened);
    return nodes_.get();
}

Result<KafkaNodes*> KafkaGroups::share_nodes() {
    if (!offers_share_groups_) {
        // librdkafka waits for a broker that is starting, and explains a failure to connect.
        if (const auto cluster = admin_.cluster_with({}); !cluster) return cluster.error();
        const auto offered =
            broker_offers(admin_.parts_->options, protocol::kafka::ApiKey::kShareGroupDescribe);
        // Consumer groups stay usable with connection properties that only librdkafka supports.
        if (!offered && offered.error().code != Errc::kInvalidArgument &&
            offered.error().code != Errc::kUnsupported)
            return offered.error();
        if (!offered) warn_(fmt::format("share groups are ignored: {}", offered.error().message));
        offers_share_groups_ = offered.value_or(false);
    }
    return *offers_share_groups_ ? nodes() : Result<KafkaNodes*>(nullptr);
}

Result<GroupType> KafkaGroups::type_of(const std::string& name) {
    const auto cluster = share_nodes();
    if (!cluster) return cluster.error();
    if (*cluster == nullptr) return GroupType::kConsumer;
    const auto group = describe_share_group(**cluster, name);
    if (group) return GroupType::kShare;
    if (group.error().code == Errc::kNotFound || group.error().code == Errc::kUnsupported)
        return GroupType::kConsumer;
    return group.error();
}

Status KafkaGroups::check_offsets_topic_is_online() {
    // No broker lists the groups of an offline partition, and none reports an error for them.
    // Asking for the topic by its name would log a denial for a user without an ACL for it.
    const auto cluster = admin_.cluster();
    if (!cluster) return cluster.error();
    const auto offsets =
        std::ranges::find(cluster->topics, kConsumerOffsetsTopic, &TopicInfo::name);
    if (offsets != cluster->topics.end())
        for (const PartitionInfo& partition : offsets->partitions)
            if (partition.leader < 0) return offline_coordinator(partition.id);
    return {};
}

Result<std::vector<GroupListing>> KafkaGroups::list_with_librdkafka() {
    // librdkafka sends this request to every broker.
    const auto& parts = *admin_.parts_;
    const auto request = parts.request(RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPS);
    rd_kafka_ListConsumerGroups(parts.handle.get(), request.get(), parts.queue.get());
    const auto event = parts.answer("cannot list the consumer groups");
    if (!event) return event.error();

    const auto* result = rd_kafka_event_ListConsumerGroups_result(event->get());
    std::size_t count = 0;
    const auto** errors = rd_kafka_ListConsumerGroups_result_errors(result, &count);
    if (count > 0) return of(errors[0], "cannot list the consumer groups");
    const auto** groups = rd_kafka_ListConsumerGroups_result_valid(result, &count);
    std::set<std::string> names;  // Two brokers can list a group while it moves.
    for (std::size_t i = 0; i < count; ++i)
        names.insert(rd_kafka_ConsumerGroupListing_group_id(groups[i]));
    std::vector<GroupListing> listed;
    listed.reserve(names.size());
    for (const std::string& name : names) listed.push_back({.name = name});
    return listed;
}

Result<std::vector<GroupListing>> KafkaGroups::list() {
    WALRUS_RETURN_IF_ERROR(retry_admin_request([&] { return check_offsets_topic_is_online(); }));
    const auto cluster = share_nodes();
    if (!cluster) return cluster.error();
    if (*cluster == nullptr) return retry_admin_request([&] { return list_with_librdkafka(); });
    const auto groups = with_retries(**cluster, [&] { return list_groups(**cluster); });
    if (!groups) return groups.error();
    // As librdkafka does, this leaves out the groups of other protocols, such as Kafka Connect's.
    std::vector<GroupListing> listed;
    for (const auto& [name, group] : *groups) {
        if (group.protocol_type == kShareProtocolType)
            listed.push_back({name, GroupType::kShare});
        else if (group.protocol_type.empty() || group.protocol_type == "consumer")
            listed.push_back({name, GroupType::kConsumer});
    }
    return listed;
}

Result<GroupDescription> KafkaGroups::describe_members(const std::string& name) {
    const std::string what = "cannot describe consumer group " + name;
    const auto& parts = *admin_.parts_;
    const auto request = parts.request(RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS);
    const char* names[] = {name.c_str()};
    rd_kafka_DescribeConsumerGroups(parts.handle.get(), names, 1, request.get(), parts.queue.get());
    const auto event = parts.answer(what);
    if (!event) return event.error();

    std::size_t count = 0;
    const auto* result = rd_kafka_event_DescribeConsumerGroups_result(event->get());
    const auto** groups = rd_kafka_DescribeConsumerGroups_result_groups(result, &count);
    if (count != 1) return Error{Errc::kIo, what + ": the broker's response contains no result"};
    const rd_kafka_ConsumerGroupDescription_t* group = groups[0];
    if (const auto* error = rd_kafka_ConsumerGroupDescription_error(group);
        error != nullptr && rd_kafka_error_code(error) != RD_KAFKA_RESP_ERR_NO_ERROR)
        return of(error, what);
    GroupDescription info;
    info.name = name;
    info.state = rd_kafka_consumer_group_state_name(rd_kafka_ConsumerGroupDescription_state(group));
    info.assignor = or_empty(rd_kafka_ConsumerGroupDescription_partition_assignor(group));
    if (const auto* node = rd_kafka_ConsumerGroupDescription_coordinator(group))
        info.coordinator = rd_kafka_Node_id(node);
    for (std::size_t i = 0; i < rd_kafka_ConsumerGroupDescription_member_count(group); ++i)
        info.members.push_back(member_info(rd_kafka_ConsumerGroupDescription_member(group, i)));
    std::ranges::sort(info.members, {}, &GroupMember::id);
    return info;
}

Result<std::vector<GroupPosition>> KafkaGroups::committed(const std::string& name) {
    const std::string what = "cannot read the offsets of consumer group " + name;
    const auto& parts = *admin_.parts_;
    const auto request = parts.request(RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS);
    const RdGroupOffsets asked(rd_kafka_ListConsumerGroupOffsets_new(name.c_str(), nullptr));
    rd_kafka_ListConsumerGroupOffsets_t* groups[] = {asked.get()};
    rd_kafka_ListConsumerGroupOffsets(parts.handle.get(), groups, 1, request.get(),
                                      parts.queue.get());
    const auto event = parts.answer(what);
    if (!event) return event.error();
    std::size_t count = 0;
    const auto* result = rd_kafka_event_ListConsumerGroupOffsets_result(event->get());
    const auto** results = rd_kafka_ListConsumerGroupOffsets_result_groups(result, &count);
    if (count != 1) return Error{Errc::kIo, what + ": the broker's response contains no result"};
    if (const auto* error = rd_kafka_group_result_error(results[0])) return of(error, what);
    const auto* list = rd_kafka_group_result_partitions(results[0]);
    std::vector<GroupPosition> positions;
    for (int i = 0; list != nullptr && i < list->cnt; ++i) {
        const rd_kafka_topic_partition_t& partition = list->elems[i];
        if (partition.offset < 0) continue;
        GroupPosition& position = positions.emplace_back();
        position.topic = partition.topic;
        position.partition = partition.partition;
        position.offset = partition.offset;
    }
    return positions;
}

Result<GroupDescription> KafkaGroups::read_consumer_group(const std::string& name) {
    auto group = retry_admin_request([&] { return describe_members(name); });
    if (!group) return group;
    auto positions = retry_admin_request([&] { return committed(name); });
    if (!positions) return std::move(positions).error();
    group->positions = std::move(*positions);
    return group;
}

Result<GroupDescription> KafkaGroups::read_share_group(const std::string& name) {
    const auto opened = nodes();
    if (!opened) return opened.error();
    KafkaNodes& cluster = **opened;
    const auto described = describe_share_group(cluster, name);
    if (!described) return described.error();
    const auto coordinator =
        with_retries(cluster, [&] { return cluster.find_coordinator(name, false); });
    if (!coordinator) return coordinator.error();
    const auto offsets = with_retries(cluster, [&]() -> Result<std::vector<ShareOffset>> {
        const auto link = cluster.coordinator(name);
        if (!link) return link.error();
        return read_share_offsets(**link, name);
    });
    if (!offsets) return offsets.error();
    GroupDescription group;
    group.name = name;
    group.type = GroupType::kShare;
    group.state = described->state;
    group.assignor = described->assignor;
    group.coordinator = *coordinator;
    for (const auto& member : described->members)
        group.members.push_back(share_member_info(member));
    std::ranges::sort(group.members, {}, &GroupMember::id);
    for (const ShareOffset& at : *offsets) {
        group.positions.push_back(
            {.topic = at.topic, .partition = at.partition, .offset = at.start_offset});
        if (at.lag >= 0) group.positions.back().lag = at.lag;
    }
    return group;
}

Status KafkaGroups::complete(std::vector<GroupDescription>& groups) {
    std::set<std::string> topics;
    for (const GroupDescription& group : groups) {
        for (const GroupPosition& at : group.positions) topics.insert(at.topic);
        for (const GroupMember& member : group.members)
            for (const auto& [topic, partition] : member.partitions) topics.insert(topic);
    }
    const auto cluster = admin_.cluster_with(topics);
    if (!cluster) return cluster.error();
    TopicOffsets known;
    for (GroupDescription& group : groups) {
        // Kafka can keep the offsets of a deleted topic for a while.
        std::erase_if(group.positions, [&](const GroupPosition& at) {
            return group.type == GroupType::kConsumer && topic_named(*cluster, at.topic) == nullptr;
        });
        add_unread_partitions(group.positions, *cluster);
        add_assignments(group);
        WALRUS_RETURN_IF_ERROR(fill_ends(group.positions, admin_, *cluster, known));
        add_lags(group);
        std::ranges::sort(group.positions, {},
                          [](const GroupPosition& at) { return std::tie(at.topic, at.partition); });
    }
    std::erase_if(groups, is_unknown);
    return {};
}

Result<GroupDescription> KafkaGroups::describe(const std::string& name, GroupType type) {
    auto found = describe(std::vector{GroupListing{name, type}});
    if (!found) return std::move(found).error();
    if (found->empty()) return Error{Errc::kNotFound, "group " + name + " does not exist"};
    return std::move(found->front());
}

Result<std::vector<GroupDescription>> KafkaGroups::describe(
    const std::vector<GroupListing>& groups) {
    std::vector<GroupDescription> found;
    for (const auto& [name, type] : groups) {
        auto group = type == GroupType::kShare ? read_share_group(name) : read_consumer_group(name);
        if (group)
            found.push_back(std::move(*group));
        else if (group.error().code != Errc::kNotFound)
            return std::move(group).error();
    }
    WALRUS_RETURN_IF_ERROR(complete(found));
    return found;
}

Status KafkaGroups::remove(const std::string& name) {
    const std::string what = "cannot delete group " + name;
    const auto& parts = *admin_.parts_;
    // librdkafka 2.0.2 aborts if the broker does not support this request.
    const auto offered = broker_offers(parts.options, protocol::kafka::ApiKey::kDeleteGroups);
    if (!offered) return offered.error();
    if (!*offered)
        return Error{Errc::kUnsupported, what + ": the broker does not support DeleteGroups"};
    return retry_admin_request([&]() -> Status {
        const auto request = parts.request(RD_KAFKA_ADMIN_OP_DELETEGROUPS);
        const RdDeleteGroup asked(rd_kafka_DeleteGroup_new(name.c_str()));
        rd_kafka_DeleteGroup_t* groups[] = {asked.get()};
        rd_kafka_DeleteGroups(parts.handle.get(), groups, 1, request.get(), parts.queue.get());
        const auto event = parts.answer(what);
        if (!event) return event.error();
        std::size_t count = 0;
        const auto* result = rd_kafka_event_DeleteGroups_result(event->get());
        const auto** results = rd_kafka_DeleteGroups_result_groups(result, &count);
        if (count != 1)
            return Error{Errc::kIo, what + ": the broker's response contains no result"};
        if (const auto* error = rd_kafka_group_result_error(results[0])) return of(error, what);
        return {};
    });
}

Status KafkaGroups::remove_offsets(const std::string& name, const std::string& topic) {
    const auto type = type_of(name);
    if (!type) return type.error();
    const auto opened = nodes();
    if (!opened) return opened.error();
    if (*type == GroupType::kShare) return delete_share_offsets(**opened, name, topic);
    const auto positions = retry_admin_request([&] { return committed(name); });
    if (!positions) return positions.error();
    std::vector<std::pair<std::string, std::int32_t>> partitions;
    for (const GroupPosition& at : *positions)
        if (at.topic == topic) partitions.emplace_back(topic, at.partition);
    if (partitions.empty())
        return Error{Errc::kNotFound,
                     fmt::format("group {} has no offsets in topic {}", name, topic)};
    return delete_committed_offsets(**opened, name, partitions);
}

Result<std::vector<ConfigEntry>> KafkaGroups::config(const std::string& name) {
    const auto opened = nodes();
    if (!opened) return opened.error();
    const auto described = describe_group_configs(**opened, {name});
    if (!described) return described.error();
    const auto& group = described->front();
    if (group.error != protocol::kafka::ErrorCode::kNone)
        return kafka_error(group.error, "cannot read the configs of group " + name,
                           group.error_message.value_or(""));
    std::vector<ConfigEntry> entries;
    for (const auto& each : group.configs) {
        const bool is_set = each.source == kDynamicGroupConfig;
        // librdkafka names the sources up to DEFAULT_CONFIG.
        const auto source = static_cast<rd_kafka_ConfigSource_t>(
            std::clamp<int>(each.source, 0, RD_KAFKA_CONFIG_SOURCE_DEFAULT_CONFIG));
        entries.push_back(
            {.name = each.name,
             .value = each.value,
             .source = is_set ? "DYNAMIC_GROUP_CONFIG" : rd_kafka_ConfigSource_name(source),
             .read_only = each.is_read_only,
             .is_default = !is_set && source == RD_KAFKA_CONFIG_SOURCE_DEFAULT_CONFIG});
    }
    std::ranges::sort(entries, {}, &ConfigEntry::name);
    return entries;
}

Status KafkaGroups::change_config(const std::string& name, const GroupConfigChanges& changes) {
    const auto opened = nodes();
    if (!opened) return opened.error();
    return change_group_configs(**opened, name, changes);
}

Status KafkaGroups::reset(const std::string& name, GroupType type, const std::string& topic,
                          const std::vector<std::pair<std::int32_t, std::int64_t>>& offsets) {
    if (type == GroupType::kConsumer)
        return retry_admin_request([&] { return commit(name, topic, offsets); });
    const auto opened = nodes();
    if (!opened) return opened.error();
    std::vector<ShareOffset> starts;
    starts.reserve(offsets.size());
    for (const auto& [partition, offset] : offsets) starts.push_back({topic, partition, offset});
    return set_share_offsets(**opened, name, starts);
}

Status KafkaGroups::commit(const std::string& name, const std::string& topic,
                           const std::vector<std::pair<std::int32_t, std::int64_t>>& offsets) {
    const std::string what = "cannot set the offsets of consumer group " + name;
    const auto members = describe_members(name);
    if (!members) return members.error();
    if (!members->members.empty())
        return Error{Errc::kBusy, what + ": it has members; stop its consumers first"};
    const auto& parts = *admin_.parts_;
    const RdPartitions wanted(rd_kafka_topic_partition_list_new(static_cast<int>(offsets.size())));
    for (const auto& [partition, offset] : offsets)
        rd_kafka_topic_partition_list_add(wanted.get(), topic.c_str(), partition)->offset = offset;
    const auto request = parts.request(RD_KAFKA_ADMIN_OP_ALTERCONSUMERGROUPOFFSETS);
    const RdNewOffsets asked(rd_kafka_AlterConsumerGroupOffsets_new(name.c_str(), wanted.get()));
    rd_kafka_AlterConsumerGroupOffsets_t* groups[] = {asked.get()};
    rd_kafka_AlterConsumerGroupOffsets(parts.handle.get(), groups, 1, request.get(),
                                       parts.queue.get());
    const auto event = parts.answer(what);
    if (!event) return event.error();
    std::size_t count = 0;
    const auto* result = rd_kafka_event_AlterConsumerGroupOffsets_result(event->get());
    const auto** results = rd_kafka_AlterConsumerGroupOffsets_result_groups(result, &count);
    if (count != 1) return Error{Errc::kIo, what + ": the broker's response contains no result"};
    if (const auto* error = rd_kafka_group_result_error(results[0])) return of(error, what);
    const auto* done = rd_kafka_group_result_partitions(results[0]);
    for (int i = 0; i < done->cnt; ++i)
        if (done->elems[i].err != RD_KAFKA_RESP_ERR_NO_ERROR)
            return rd_error(done->elems[i].err, what);
    return {};
}

}  // namespace walrus::client
