// The persisted form of a ConsumerGroup; see walrus/spec/consumer_groups.md.  Its first byte
// distinguishes it from the image of a classic group.
#include <algorithm>

#include "walrus/base/wire.h"
#include "walrus/broker/groups/consumer_group.h"

namespace walrus::broker {
namespace {

constexpr std::uint8_t kLegacyConsumerImage = 64;
constexpr std::uint8_t kConsumerRecordsImage = 65;
// Bounds the memory that a corrupt image can make restore() allocate for one topic.
constexpr std::uint32_t kMaxStoredPartitions = 1 << 20;

TopicUuid uuid_from(wire::Reader& reader, const std::string& text) {
    TopicUuid id = {};
    if (text.size() == id.size())
        std::ranges::copy(as_bytes(text), id.begin());
    else
        reader.fail();
    return id;
}

}  // namespace

// A later record replaces the earlier records of the same group, topic or member.
enum class ConsumerRecord : std::uint8_t {
    kGroup,
    kSubscription,
    kTopic,
    kMember,
    kAssignmentEpochs
};
constexpr ConsumerRecord last_of(ConsumerRecord /*kind*/) {
    return ConsumerRecord::kAssignmentEpochs;
}

// The encoding is that of a map from topic id to a list of partition indexes.
void fields(wire::Writer& io, const PartitionIds& v) {
    std::vector<std::pair<TopicUuid, std::vector<std::uint32_t>>> by_topic;
    for (const auto& [topic, index] : v) {
        if (by_topic.empty() || by_topic.back().first != topic) by_topic.push_back({topic, {}});
        by_topic.back().second.push_back(static_cast<std::uint32_t>(index));
    }
    io(static_cast<std::uint32_t>(by_topic.size()));
    for (const auto& [topic, indexes] : by_topic) io(std::string(as_text(topic)), indexes);
}

void fields(wire::Reader& io, PartitionIds& v) {
    std::map<std::string, std::vector<std::uint32_t>> by_topic;
    io(by_topic);
    for (const auto& [topic, indexes] : by_topic) {
        const TopicUuid id = uuid_from(io, topic);
        for (const std::uint32_t index : indexes) {
            if (index >= kMaxStoredPartitions) return io.fail();
            v.emplace_hint(v.end(), id, static_cast<std::int32_t>(index));
        }
    }
}

template <class Io>
void fields(Io& io, wire::Like<Io, TopicShape>& v) {
    std::string id(as_text(v.id));
    io(id, v.partitions);
    if constexpr (Io::kReading) {
        v.id = uuid_from(io, id);
        if (v.partitions > kMaxStoredPartitions) io.fail();
    }
}

template <class Io>
void fields(Io& io, wire::Like<Io, Subscription>& v) {
    io(v.topics, v.pattern, v.matched);
}

template <class Io>
void fields(Io& io, wire::Like<Io, GroupProtocol>& v) {
    io(v.name, v.metadata);
}

template <class Io>
void fields(Io& io, wire::Like<Io, ClassicMembership>& v) {
    io(v.session_timeout_ms, v.protocols);
}

template <class Io>
void fields(Io& io, wire::Like<Io, AssignmentEpochs>& v) {
    io(v.first, v.later);
}

// The decoded content of an image of either format.
struct StoredConsumerGroup {
    struct Member {
        Consumer consumer = {};
        std::uint64_t subscription = 0;
    };

    std::uint32_t epoch = 0;
    std::uint64_t empty_since_ms = 0;
    std::uint64_t session_ms = ConsumerGroup::kSessionMs;
    TopicShapes topics = {};
    std::map<std::uint64_t, Subscription> subscriptions = {};
    std::map<std::string, Member> members = {};
    std::map<std::string, AssignmentEpochs> assignment_epochs = {};

    // The fields with which a member begins in both formats.
    static void common_fields(auto& io, auto& member) {
        io(member.instance_id, member.rack, member.client_id, member.client_host, member.epoch,
           member.previous_epoch, member.is_away, member.rebalance_timeout_ms);
    }

    // Only a member that is away has its target stored.  The targets of the others are computed
    // again from what they are assigned, so a rebalance writes nothing for them in advance.
    static void write_member(wire::Writer& writer, const std::string& id, const Consumer& member) {
        static const PartitionIds kNoTarget;
        std::string bytes;
        wire::Writer body(bytes);
        common_fields(body, member);
        body(member.subscription->number, member.assignor,
             member.is_away ? member.target : kNoTarget, member.assigned, member.revoking);
        if (member.classic) body(*member.classic);
        writer(ConsumerRecord::kMember, id, bytes);
        if (member.assignment_epochs.first != member.epoch)
            writer(ConsumerRecord::kAssignmentEpochs, id, member.assignment_epochs);
    }

    bool read_legacy(wire::Reader& reader) {
        std::uint32_t count = 0;
        reader(epoch, topics, count);
        for (std::uint32_t i = 0; i < count && reader.ok(); ++i) {
            std::string id;
            Member member{.subscription = i};
            Consumer& consumer = member.consumer;
            reader(id);
            common_fields(reader, consumer);
            reader(subscriptions[i], consumer.assignor, consumer.target, consumer.assigned,
                   consumer.revoking);
            members.emplace(std::move(id), std::move(member));
        }
        return reader.done();
    }

    bool read_records(wire::Reader& reader) {
        std::map<std::string, std::string> bodies;
        while (reader.ok() && !reader.done()) {
            ConsumerRecord kind = ConsumerRecord::kGroup;
            std::string name;
            std::uint64_t number = 0;
            reader(kind);
            if (kind == ConsumerRecord::kGroup) {
                reader(epoch, empty_since_ms, session_ms);
            } else if (kind == ConsumerRecord::kSubscription) {
                reader(number);
                reader(subscriptions[number] = {});
            } else if (kind == ConsumerRecord::kTopic) {
                reader(name);
                reader(topics[name]);
            } else if (kind == ConsumerRecord::kMember) {
                reader(name);
                reader(bodies[name]);
                assignment_epochs.erase(name);
            } else {
                reader(name);
                reader(assignment_epochs[name] = {});
            }
        }
        for (const auto& [id, bytes] : bodies)
            if (!bytes.empty() && !read_member(bytes, members[id])) return false;
        return reader.done();
    }

    static bool read_member(const std::string& bytes, Member& member) {
        wire::Reader body(as_bytes(bytes));
        Consumer& consumer = member.consumer;
        common_fields(body, consumer);
        body(member.subscription, consumer.assignor, consumer.target, consumer.assigned,
             consumer.revoking);
        if (body.ok() && !body.done()) body(consumer.classic.emplace(ClassicMembership{}));
        return body.done();
    }

    // Moves the members into `group`.  Returns false if they contradict each other.
    bool restore_members(ConsumerGroup& group, std::uint64_t now_ms) {
        std::map<std::uint64_t, SharedSubscription> shared;
        for (auto& [id, stored] : members) {
            const auto content = subscriptions.find(stored.subscription);
            if (content == subscriptions.end()) return false;
            SharedSubscription& subscription = shared[stored.subscription];
            if (subscription == nullptr)
                subscription = group.assignment_.share(std::move(content->second)).first;
            PartitionIds target = std::exchange(stored.consumer.target, {});
            Consumer& member = group.members_[id] = std::move(stored.consumer);
            stored.consumer = {.target = std::move(target)};
            group.assignment_.subscribe(id, member, subscription);
            group.times_[id] = {now_ms, now_ms};
            const auto epochs = assignment_epochs.find(id);
            member.assignment_epochs = epochs == assignment_epochs.end()
                                           ? AssignmentEpochs{.first = member.epoch}
                                           : std::move(epochs->second);
            const auto hold = [&](const PartitionId& part) { return group.held_.hold(part); };
            if (!std::ranges::all_of(member.assigned, hold) ||
                !std::ranges::all_of(member.revoking, hold) ||
                (member.instance_id &&
                 !group.static_members_.emplace(*member.instance_id, id).second))
                return false;
        }
        return true;
    }

    void restore_targets(ConsumerGroup& group) const {
        for (const auto& [name, shape] : topics) group.assignment_.set_shape(name, shape);
        for (auto& [id, member] : group.members_)
            group.assignment_.adopt(member, members.at(id).consumer.target);
        for (auto& [id, member] : group.members_) group.assignment_.adopt(member, member.assigned);
        group.restart_assignment();
    }
};

std::string ConsumerGroup::image() const {
    std::string bytes;
    wire::Writer writer(bytes);
    writer(kConsumerRecordsImage, ConsumerRecord::kGroup, epoch_, empty_since_ms_, session_ms_);
    for (const SharedSubscription& subscription : assignment_.subscriptions())
        writer(ConsumerRecord::kSubscription, subscription->number, *subscription);
    for (const auto& [name, shape] : topics()) writer(ConsumerRecord::kTopic, name, shape);
    for (const auto& [id, member] : members_) StoredConsumerGroup::write_member(writer, id, member);
    return bytes;
}

std::string ConsumerGroup::take_changes() {
    if (!changes_.group && changes_.members.empty()) return {};
    const Changes changes = std::exchange(changes_, {});
    std::string bytes;
    wire::Writer writer(bytes);
    writer(ConsumerRecord::kGroup, epoch_, empty_since_ms_, session_ms_);
    for (const SharedSubscription& subscription : changes.subscriptions)
        writer(ConsumerRecord::kSubscription, subscription->number, *subscription);
    for (const std::string& name : changes.topics)
        if (const auto topic = topics().find(name); topic != topics().end())
            writer(ConsumerRecord::kTopic, name, topic->second);
    for (const std::string& id : changes.members) {
        if (const auto member = members_.find(id); member != members_.end())
            StoredConsumerGroup::write_member(writer, id, member->second);
        else
            writer(ConsumerRecord::kMember, id, std::string());
    }
    return bytes;
}

bool ConsumerGroup::is_image(std::string_view bytes) {
    return bytes.starts_with(static_cast<char>(kLegacyConsumerImage)) ||
           bytes.starts_with(static_cast<char>(kConsumerRecordsImage));
}

std::optional<ConsumerGroup> ConsumerGroup::restore(std::string_view image, std::uint64_t now_ms) {
    if (!is_image(image)) return std::nullopt;
    wire::Reader reader(as_bytes(image.substr(1)));
    StoredConsumerGroup stored;
    const bool is_legacy = image.starts_with(static_cast<char>(kLegacyConsumerImage));
    if (!(is_legacy ? stored.read_legacy(reader) : stored.read_records(reader)))
        return std::nullopt;
    ConsumerGroup group;
    group.epoch_ = stored.epoch;
    group.empty_since_ms_ = stored.empty_since_ms;
    group.session_ms_ = stored.session_ms;
    group.next_expiry_ms_ = now_ms;
    if (!stored.restore_members(group, now_ms)) return std::nullopt;
    stored.restore_targets(group);
    return group;
}

}  // namespace walrus::broker
