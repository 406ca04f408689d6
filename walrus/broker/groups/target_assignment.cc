#include "walrus/broker/groups/target_assignment.h"

#include <algorithm>
#include <functional>
#include <tuple>

namespace walrus::broker {
namespace {

// Units of work, each of which takes roughly ten nanoseconds.
constexpr std::uint64_t kAssignmentSliceWork = 600'000;
constexpr std::uint64_t kWorkPerTopic = 8;
constexpr std::uint64_t kWorkPerCohort = 3;
constexpr std::uint64_t kWorkPerMove = 40;

}  // namespace

bool TargetAssignment::ByContent::operator()(const SharedSubscription& left,
                                             const SharedSubscription& right) const {
    return left != right && std::tie(left->pattern, left->topics, left->matched) <
                                std::tie(right->pattern, right->topics, right->matched);
}

// --- members and topics ---

std::pair<SharedSubscription, bool> TargetAssignment::share(Subscription subscription) {
    const auto shared = std::make_shared<Subscription>(std::move(subscription));
    const auto [entry, is_new] = cohorts_.try_emplace(shared);
    if (!is_new) return {entry->first, false};
    shared->number = next_number_++;
    std::vector<std::string>& names = shared->names;
    names = shared->topics;
    names.insert(names.end(), shared->matched.begin(), shared->matched.end());
    std::ranges::sort(names);
    names.erase(std::unique(names.begin(), names.end()), names.end());
    for (const std::string& name : names) {
        const auto [topic, is_first] = topics_.try_emplace(name);
        if (is_first) {
            topic->second.name = name;
            shapes_.try_emplace(name);
        }
        topic->second.cohorts.push_back(&entry->second);
    }
    return {shared, true};
}

void TargetAssignment::subscribe(const std::string& id, Consumer& member,
                                 const SharedSubscription& subscription) {
    const auto [entry, is_new] = slots_.try_emplace(&member);
    Slot& slot = entry->second;
    const Cohort* const former_cohort = slot.cohort;
    if (is_new)
        slot = {.member = &member, .load = {0, next_number_++}};
    else
        unlink(slot);
    slot.cohort = &cohorts_.at(subscription);
    slot.range_key = {!member.instance_id, member.instance_id.value_or(id)};
    slot.cohort->by_id.emplace(slot.range_key, &slot);
    slot.cohort->by_load.emplace(slot.load, &slot);
    const SharedSubscription former = member.subscription;
    member.subscription = subscription;
    if (is_new || former == subscription) return;
    for (auto at = member.target.begin(); at != member.target.end();) {
        const PartitionId partition = *at++;
        if (subscribed_topic(member, partition) == nullptr)
            set_owner(*topics_by_id_.at(partition.first),
                      static_cast<std::size_t>(partition.second), nullptr);
    }
    drop_if_empty(former, *former_cohort);
}

void TargetAssignment::remove(Consumer& member) {
    const auto found = slots_.find(&member);
    if (found == slots_.end()) return;
    for (const auto& [topic, partition] : std::exchange(member.target, {}))
        topics_by_id_.at(topic)->owners[static_cast<std::size_t>(partition)] = nullptr;
    unlink(found->second);
    drop_if_empty(member.subscription, *found->second.cohort);
    slots_.erase(found);
}

void TargetAssignment::unlink(Slot& slot) {
    slot.cohort->by_id.erase(slot.range_key);
    slot.cohort->by_load.erase(slot.load);
}

void TargetAssignment::drop_if_empty(const SharedSubscription& subscription, const Cohort& cohort) {
    if (!cohort.by_id.empty()) return;
    for (const std::string& name : subscription->names) {
        const auto topic = topics_.find(name);
        std::erase(topic->second.cohorts, &cohort);
        if (!topic->second.cohorts.empty()) continue;
        set_shape(name, {});
        shapes_.erase(name);
        topics_.erase(topic);
    }
    cohorts_.erase(subscription);
}

bool TargetAssignment::set_shape(const std::string& name, const TopicShape& shape) {
    const auto known = shapes_.find(name);
    if (known == shapes_.end() || known->second == shape) return false;
    known->second = shape;
    Topic& topic = topics_.at(name);
    const std::size_t kept = topic.id == shape.id ? shape.partitions : 0;
    for (std::size_t partition = kept; partition < topic.owners.size(); ++partition)
        set_owner(topic, partition, nullptr);
    if (!topic.owners.empty()) topics_by_id_.erase(topic.id);
    partition_count_ -= topic.owners.size();
    topic.id = shape.id;
    // Two names with one id can come only from corrupt metadata.  The second gets no partitions.
    const bool exists = shape.partitions > 0 && topics_by_id_.emplace(shape.id, &topic).second;
    topic.owners.resize(exists ? shape.partitions : 0);
    partition_count_ += topic.owners.size();
    return true;
}

void TargetAssignment::adopt(Consumer& member, const PartitionIds& partitions) {
    Slot& slot = slots_.at(&member);
    Topic* topic = nullptr;
    for (const PartitionId& partition : partitions) {
        if (topic == nullptr || topic->id != partition.first)
            topic = subscribed_topic(member, partition);
        const auto index = static_cast<std::size_t>(partition.second);
        if (topic == nullptr || index >= topic->owners.size() || topic->owners[index] != nullptr)
            continue;
        topic->owners[index] = &slot;
        member.target.insert(member.target.end(), partition);
    }
    slot.cohort->by_load.erase(slot.load);
    slot.load.first = member.target.size();
    slot.cohort->by_load.emplace(slot.load, &slot);
}

TargetAssignment::Topic* TargetAssignment::subscribed_topic(const Consumer& member,
                                                            const PartitionId& partition) {
    const auto found = topics_by_id_.find(partition.first);
    if (found == topics_by_id_.end()) return nullptr;
    const bool subscribes =
        std::ranges::binary_search(member.subscription->names, found->second->name);
    return subscribes ? found->second : nullptr;
}

void TargetAssignment::set_owner(Topic& topic, std::size_t partition, Slot* owner) {
    Slot* const former = std::exchange(topic.owners[partition], owner);
    const PartitionId id{topic.id, static_cast<std::int32_t>(partition)};
    if (former != nullptr) former->member->target.erase(id);
    if (owner != nullptr) owner->member->target.insert(id);
    for (Slot* const slot : {former, owner}) {
        if (slot == nullptr) continue;
        auto node = slot->cohort->by_load.extract(slot->load);
        slot->load.first = slot->member->target.size();
        node.key() = slot->load;
        slot->cohort->by_load.insert(std::move(node));
    }
}

std::vector<SharedSubscription> TargetAssignment::subscriptions() const {
    std::vector<SharedSubscription> all;
    all.reserve(cohorts_.size());
    for (const auto& [subscription, cohort] : cohorts_) all.push_back(subscription);
    return all;
}

// --- assigning ---

// An unfinished pass continues where it was, so that frequent changes starve no topic.
void TargetAssignment::restart(bool uses_ranges) {
    if (is_complete()) last_topic_.clear();
    pass_ = uses_ranges ? Pass::kRange : Pass::kFill;
    topics_left_ = topics_.size();
}

// The last pass ends, because each of its moves lowers the sum of the squares of the loads.
bool TargetAssignment::advance() {
    if (topics_.empty()) topics_left_ = 0;
    if (is_complete()) return false;
    const std::uint64_t work_limit = work_ + kAssignmentSliceWork;
    bool has_moved = false;
    auto next = topics_.upper_bound(last_topic_);
    while (topics_left_ > 0 && work_ < work_limit) {
        if (next == topics_.end()) next = topics_.begin();
        Topic& topic = (next++)->second;
        work_ += kWorkPerTopic + topic.owners.size();
        const bool moved = pass_ == Pass::kRange ? assign_ranges(topic) : balance(topic);
        has_moved = has_moved || moved;
        topics_left_ = moved && pass_ == Pass::kLevel ? topics_.size() : topics_left_ - 1;
        if (topics_left_ == 0 && (pass_ == Pass::kFill || pass_ == Pass::kShed)) {
            pass_ = pass_ == Pass::kFill ? Pass::kShed : Pass::kLevel;
            topics_left_ = topics_.size();
        }
    }
    last_topic_ = std::prev(next)->first;
    return has_moved;
}

bool TargetAssignment::balance(Topic& topic) {
    const std::size_t average = (partition_count_ + slots_.size() - 1) / slots_.size();
    const std::size_t min_donor_load = pass_ == Pass::kShed ? average + 1 : 2;
    // Each cohort with the load of its least loaded member.  The top has the lowest load.
    std::vector<std::pair<Load, Cohort*>> heap;
    bool has_moved = false;
    for (std::size_t partition = 0; partition < topic.owners.size(); ++partition) {
        const Slot* const owner = topic.owners[partition];
        if (owner != nullptr && (pass_ == Pass::kFill || owner->load.first < min_donor_load))
            continue;
        if (heap.empty()) {
            work_ += kWorkPerCohort * topic.cohorts.size();
            for (Cohort* const cohort : topic.cohorts)
                heap.emplace_back(cohort->by_load.begin()->first, cohort);
            std::ranges::make_heap(heap, std::greater());
        }
        const Cohort& cohort = *heap.front().second;
        Slot* const least_loaded = cohort.by_load.begin()->second;
        if (owner != nullptr && owner->load.first < least_loaded->load.first + 2) continue;
        set_owner(topic, partition, least_loaded);
        work_ += kWorkPerMove;
        has_moved = true;
        std::ranges::pop_heap(heap, std::greater());
        heap.back().first = cohort.by_load.begin()->first;
        std::ranges::push_heap(heap, std::greater());
    }
    return has_moved;
}

// Merges the cohorts in the order of their members' ids, as far as there are partitions.
bool TargetAssignment::assign_ranges(Topic& topic) {
    using Position = std::map<RangeKey, Slot*>::const_iterator;
    const auto is_later = [](Position left, Position right) { return left->first > right->first; };
    std::vector<Position> heap;
    std::size_t members_left = 0;
    for (const Cohort* const cohort : topic.cohorts) {
        heap.push_back(cohort->by_id.begin());
        members_left += cohort->by_id.size();
    }
    work_ += 2 * kWorkPerCohort * heap.size();
    std::ranges::make_heap(heap, is_later);
    bool has_moved = false;
    for (std::size_t next = 0; next < topic.owners.size(); --members_left) {
        std::ranges::pop_heap(heap, is_later);
        Slot* const slot = heap.back()->second;
        if (++heap.back() == slot->cohort->by_id.end())
            heap.pop_back();
        else
            std::ranges::push_heap(heap, is_later);
        const std::size_t share = (topic.owners.size() - next + members_left - 1) / members_left;
        for (const std::size_t end = next + share; next < end; ++next) {
            if (topic.owners[next] == slot) continue;
            set_owner(topic, next, slot);
            work_ += kWorkPerMove;
            has_moved = true;
        }
    }
    return has_moved;
}

}  // namespace walrus::broker
