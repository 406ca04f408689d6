#include "walrus/broker/groups/logs/group_entries.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "walrus/base/big_endian.h"
#include "walrus/base/fields.h"

namespace walrus::broker {
namespace {

// In a key, the bytes 0 and 1 of a group id become this byte followed by 1 and 2.  A 0 ends the id.
constexpr char kGroupKeyEscape = 1;
constexpr std::size_t kKeyNumberBytes = sizeof(std::uint64_t);

// Numbers are big-endian, so that keys sort like them.
std::string with_key_number(std::string_view prefix, std::uint64_t number) {
    std::array<std::byte, kKeyNumberBytes> bytes{};
    store_be(bytes.data(), number);
    std::string key;
    key.reserve(prefix.size() + bytes.size());
    key.append(prefix).append(as_text(bytes));
    return key;
}

// Returns the key's number at `index` after its prefix, or 0 if there is none.
std::uint64_t key_number(std::string_view key, std::size_t index) {
    const std::size_t at = group_prefix_of(key).size() + index * kKeyNumberBytes;
    return key.size() < at + kKeyNumberBytes ? 0 : load_be<std::uint64_t>(&as_bytes(key)[at]);
}

// The value of a pending offset is its order, followed by the value that a commit stores.
std::uint64_t pending_order(std::string_view value) {
    return Fields(as_bytes(value)).take<std::uint64_t>();
}

std::string with_serial(std::string_view prefix, const TransactionSerial& transaction) {
    return with_key_number(with_key_number(prefix, transaction.producer), transaction.began);
}

// The entry of a transaction lists the partitions of its pending offsets, so that a marker need not
// search those of other transactions.  It still lists the offsets that were superseded.
std::set<cluster::TopicId> listed_partitions(std::string_view value) {
    std::set<cluster::TopicId> partitions;
    for (Fields from(as_bytes(value)); from.left() >= sizeof(cluster::TopicId);)
        partitions.insert(partitions.end(), from.take<cluster::TopicId>());
    return partitions;
}

void delete_keys(CoordinatorState& log, const std::string& prefix) {
    for (std::string& key : log.keys(prefix)) log.put(std::move(key), "");
}

}  // namespace

std::string group_prefix(GroupEntryKind kind, std::string_view group) {
    std::string prefix(1, static_cast<char>(kind));
    for (const char each : group) {
        const bool is_escaped = each == 0 || each == kGroupKeyEscape;
        if (is_escaped) prefix += kGroupKeyEscape;
        prefix += is_escaped ? static_cast<char>(each + 1) : each;
    }
    prefix += '\0';
    return prefix;
}

std::string_view group_prefix_of(std::string_view key) {
    using enum GroupEntryKind;
    const auto kind = static_cast<GroupEntryKind>(key.empty() ? '\0' : key.front());
    const std::size_t end = key.find('\0');
    if ((kind != kImage && kind != kOffset && kind != kPending && kind != kTransaction) ||
        end == std::string_view::npos)
        return {};
    return key.substr(0, end + 1);
}

std::string group_of(std::string_view prefix) {
    std::string group;
    for (std::size_t i = 1; i + 1 < prefix.size(); ++i)
        group += prefix[i] == kGroupKeyEscape ? static_cast<char>(prefix[++i] - 1) : prefix[i];
    return group;
}

std::string partition_key(std::string_view prefix, cluster::TopicId partition) {
    return with_key_number(prefix, partition);
}

cluster::TopicId partition_of(std::string_view key) {
    return key_number(key, 0);
}

TransactionSerial transaction_of_key(std::string_view key) {
    const std::size_t first = key.starts_with(static_cast<char>(GroupEntryKind::kPending)) ? 1 : 0;
    return {key_number(key, first), key_number(key, first + 1)};
}

std::string encode_offset(const CommittedOffset& committed) {
    constexpr std::size_t kFixedBytes = 28;
    std::string value;
    value.reserve(kFixedBytes + committed.metadata.size());
    put(value, committed.offset.value);
    put(value, static_cast<std::uint32_t>(committed.leader_epoch));
    put(value, committed.commit_time_ms);
    put(value, committed.expire_time_ms);
    value += committed.metadata;
    return value;
}

CommittedOffset decode_offset(std::string_view value) {
    Fields from(as_bytes(value));
    CommittedOffset committed{Offset{from.take<std::uint64_t>()}};
    committed.leader_epoch = static_cast<std::int32_t>(from.take<std::uint32_t>());
    committed.commit_time_ms = from.take<std::uint64_t>();
    committed.expire_time_ms = from.take<std::uint64_t>();
    committed.metadata = as_text(from.take_rest());
    return committed;
}

// --- offsets ---

void import_offsets(CoordinatorState& log, std::string_view group,
                    std::span<const PartitionOffset> offsets) {
    const std::string prefix = group_prefix(GroupEntryKind::kOffset, group);
    for (const auto& [partition, committed] : offsets)
        log.put(partition_key(prefix, partition), encode_offset(committed));
}

void refill_offsets(CoordinatorState& log, std::string_view group,
                    std::span<const PartitionOffset> offsets, std::uint64_t wall_ms) {
    const std::string prefix = group_prefix(GroupEntryKind::kOffset, group);
    for (auto [partition, committed] : offsets) {
        std::string key = partition_key(prefix, partition);
        const std::string_view stored = log.get(key);
        if (!stored.empty() && decode_offset(stored).commit_time_ms >= committed.commit_time_ms)
            continue;
        committed.commit_time_ms = wall_ms;
        log.put(std::move(key), encode_offset(committed));
    }
}

void commit_offsets(CoordinatorState& log, std::string_view group,
                    std::span<const PartitionOffset> offsets) {
    import_offsets(log, group, offsets);
    const std::string pending = group_prefix(GroupEntryKind::kPending, group);
    if (!log.has_key(pending)) return;
    for (const PartitionOffset& each : offsets)
        delete_keys(log, partition_key(pending, each.partition));
}

void delete_offsets(CoordinatorState& log, std::string_view group,
                    std::span<const cluster::TopicId> partitions) {
    for (const GroupEntryKind kind : {GroupEntryKind::kOffset, GroupEntryKind::kPending}) {
        const std::string prefix = group_prefix(kind, group);
        for (const cluster::TopicId id : partitions) delete_keys(log, partition_key(prefix, id));
    }
}

std::size_t delete_expired_offsets(CoordinatorState& log, std::string_view group,
                                   std::span<const PartitionOffset> offsets) {
    const std::string prefix = group_prefix(GroupEntryKind::kOffset, group);
    const std::string pending = group_prefix(GroupEntryKind::kPending, group);
    std::size_t count = 0;
    for (const auto& [partition, expired] : offsets) {
        std::string key = partition_key(prefix, partition);
        if (log.get(key) != encode_offset(expired) ||
            log.has_key(partition_key(pending, partition)))
            continue;
        log.put(std::move(key), "");
        ++count;
    }
    return count;
}

void delete_group(CoordinatorState& log, std::string_view group) {
    using enum GroupEntryKind;
    for (const GroupEntryKind kind : {kImage, kOffset, kPending, kTransaction})
        delete_keys(log, group_prefix(kind, group));
}

// --- transactions ---

void add_pending_offsets(CoordinatorState& log, std::string_view group,
                         const TransactionSerial& transaction,
                         std::span<const PartitionOffset> offsets,
                         std::optional<std::uint64_t> order) {
    const std::string pending = group_prefix(GroupEntryKind::kPending, group);
    std::string list = with_serial(group_prefix(GroupEntryKind::kTransaction, group), transaction);
    std::set<cluster::TopicId> partitions = listed_partitions(log.get(list));
    for (const auto& [partition, committed] : offsets) {
        const std::string rivals = partition_key(pending, partition);
        std::uint64_t last = 0;
        for (const std::string& key : log.keys(rivals))
            last = std::max(last, pending_order(log.get(key)));
        std::string value;
        put(value, order.value_or(last + 1));
        value += encode_offset(committed);
        log.put(with_serial(rivals, transaction), std::move(value));
        partitions.insert(partition);
    }
    std::string listed;
    for (const cluster::TopicId partition : partitions) put(listed, partition);
    log.put(std::move(list), std::move(listed));
}

std::vector<PartitionOffset> end_pending_offsets(CoordinatorState& log, std::string_view group,
                                                 const TransactionSerial& transaction,
                                                 bool commits) {
    const std::string prefix = group_prefix(GroupEntryKind::kOffset, group);
    const std::string pending = group_prefix(GroupEntryKind::kPending, group);
    std::string list = with_serial(group_prefix(GroupEntryKind::kTransaction, group), transaction);
    std::vector<PartitionOffset> committed;
    for (const cluster::TopicId partition : listed_partitions(log.get(list))) {
        const std::string rivals = partition_key(pending, partition);
        std::string key = with_serial(rivals, transaction);
        const std::string value(log.get(key));
        log.put(std::move(key), "");
        if (!commits || value.size() <= sizeof(std::uint64_t)) continue;
        std::string offset = value.substr(sizeof(std::uint64_t));
        committed.push_back({partition, decode_offset(offset)});
        log.put(partition_key(prefix, partition), std::move(offset));
        for (const std::string& rival : log.keys(rivals))
            if (pending_order(log.get(rival)) < pending_order(value)) log.put(rival, "");
    }
    log.put(std::move(list), "");
    return committed;
}

// --- group metadata ---

void replace_image(CoordinatorState& log, std::string_view group, std::string image) {
    const std::string prefix = group_prefix(GroupEntryKind::kImage, group);
    std::string first = with_key_number(prefix, 0);
    for (const std::string& key : log.keys(prefix))
        if (key != first) log.put(key, "");
    log.put(std::move(first), std::move(image));
}

// The parts are numbered from 0 without gaps, so a search finds the end without visiting them all.
void append_to_image(CoordinatorState& log, std::string_view group, std::string bytes) {
    const std::string prefix = group_prefix(GroupEntryKind::kImage, group);
    const auto exists = [&](std::uint64_t part) {
        return !log.get(with_key_number(prefix, part)).empty();
    };
    std::uint64_t bound = 1;
    while (exists(bound)) bound *= 2;
    const auto parts = std::views::iota(bound / 2, bound + 1);
    const std::uint64_t end = *std::ranges::partition_point(parts, exists);
    if (end > 0) log.put(with_key_number(prefix, end), std::move(bytes));
}

bool has_pending_transaction(const CoordinatorState& log, std::string_view group,
                             const TransactionSerial& transaction) {
    return log.entries().contains(
        with_serial(group_prefix(GroupEntryKind::kTransaction, group), transaction));
}

std::string read_image(const CoordinatorState& log, std::string_view group) {
    std::string image;
    for (const auto& [key, part] : log.committed(group_prefix(GroupEntryKind::kImage, group)))
        image += part;
    return image;
}

// The search skips from each offset to the group's next wanted partition, or to the next group.
std::map<cluster::TopicId, Offset> slowest_offsets(const CoordinatorState& log,
                                                   std::span<const cluster::TopicId> partitions) {
    const auto is_kind = [](const std::string& key, GroupEntryKind kind) {
        return key.starts_with(static_cast<char>(kind));
    };
    const CoordinatorState::Entries& entries = log.entries();
    std::map<cluster::TopicId, Offset> slowest;
    // The pending offsets directly follow the committed ones.
    auto at = entries.lower_bound(std::string(1, static_cast<char>(GroupEntryKind::kOffset)));
    while (at != entries.end() && (is_kind(at->first, GroupEntryKind::kOffset) ||
                                   is_kind(at->first, GroupEntryKind::kPending))) {
        const cluster::TopicId partition = partition_of(at->first);
        const auto wanted = std::ranges::lower_bound(partitions, partition);
        if (wanted == partitions.end() || *wanted != partition) {
            const std::string next = partition_key(
                group_prefix_of(at->first), wanted == partitions.end() ? UINT64_MAX : *wanted);
            at = next > at->first ? entries.lower_bound(next) : std::next(at);
            continue;
        }
        Fields value(as_bytes(at->second));
        if (is_kind(at->first, GroupEntryKind::kPending)) value.take<std::uint64_t>();
        const Offset position = protected_position(Offset{value.take<std::uint64_t>()});
        Offset& lowest = slowest.try_emplace(partition, position).first->second;
        lowest = std::min(lowest, position);
        ++at;
    }
    return slowest;
}

}  // namespace walrus::broker
