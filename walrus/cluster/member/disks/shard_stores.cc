#include "walrus/cluster/member/disks/shard_stores.h"

#include <algorithm>
#include <iterator>
#include <tuple>

namespace walrus::member {
namespace {

using cluster::SegmentKey;

// The tickets of the segment protocol count the writes of one replica, and never get this high.
constexpr std::uint64_t kFirstOwnTicket = std::uint64_t{1} << 63;

}  // namespace

ShardStores::ShardStores(StoreContext context, StoreParts parts, ReplicaPlacement& placement)
    : context_(std::move(context)), placement_(placement), last_own_ticket_(kFirstOwnTicket) {
    for (auto& part : parts) {
        if (part == nullptr) {
            offline_.push_back(static_cast<std::uint32_t>(hosts_.size()));
            hosts_.emplace_back();
            continue;
        }
        hosts_.push_back(std::make_unique<StoreHost>(context_, std::move(part)));
        online_.push_back(hosts_.back().get());
    }
}

ShardStores::Restored ShardStores::restore() {
    if (online_.size() == 1) return {at(0).store().take_restored(), at(0).store().take_retired()};
    struct Found {
        SegmentKey key = {};
        bool is_complete = false;  // It has exactly the records of its sealed segment.
        std::uint64_t length = 0;
        bool is_home = false;
        std::uint32_t store = 0;
    };
    std::vector<Found> all;
    std::vector<Restored> by_store(hosts_.size());
    for (std::uint32_t number = 0; number < hosts_.size(); ++number) {
        if (!is_online(number)) continue;
        by_store[number] = {at(number).store().take_restored(), at(number).store().take_retired()};
        const auto add = [&](const SegmentKey& key, const cluster::Mark& end) {
            const cluster::Segment* const segment = context_.state.segment(key);
            const bool is_complete =
                segment != nullptr && segment->state == cluster::SegmentState::kSealed &&
                is_whole(end, {segment->length, segment->bytes, segment->chain});
            all.push_back({key, is_complete, end.length,
                           placement_.store_for_new_replica(key.topic) == number, number});
        };
        for (const auto& [key, each] : by_store[number].active)
            add(key, each.tail.empty() ? each.trusted : each.tail.back().end);
        for (const cluster::RetiredReplica& each : by_store[number].retired)
            add(each.key, each.end);
    }
    std::ranges::sort(all, {}, [](const Found& each) {
        return std::tie(each.key, each.is_complete, each.length, each.is_home, each.store);
    });
    for (std::size_t i = 1; i < all.size(); ++i)
        if (all[i - 1].key == all[i].key) remove_ignored(all[i].key, all[i - 1].store);

    Restored kept;
    for (std::uint32_t number = 0; number < hosts_.size(); ++number) {
        for (auto& [key, each] : by_store[number].active)
            if (!ignored_.contains({key, number})) kept.active.emplace(key, std::move(each));
        for (const cluster::RetiredReplica& each : by_store[number].retired)
            if (!ignored_.contains({each.key, number})) kept.retired.push_back(each);
    }
    std::ranges::sort(kept.retired, {}, &cluster::RetiredReplica::key);
    return kept;
}

// --- finding ---

bool ShardStores::is_online(std::uint32_t number) const {
    return std::ranges::find(offline_, number) == offline_.end();
}

std::vector<const StoreHost*> ShardStores::opened() const {
    std::vector<const StoreHost*> all;
    for (const auto& host : hosts_)
        if (host != nullptr) all.push_back(host.get());
    return all;
}

std::optional<std::uint32_t> ShardStores::store_with(const SegmentKey& key) const {
    if (const auto found = in_flight_.find(key); found != in_flight_.end())
        return found->second.store;
    for (std::uint32_t number = 0; number < hosts_.size(); ++number)
        if (is_online(number) && at(number).store().has_replica(key) &&
            !ignored_.contains({key, number}))
            return number;
    return std::nullopt;
}

std::optional<std::uint32_t> ShardStores::store_for(const SegmentKey& key) const {
    if (const std::optional<std::uint32_t> found = store_with(key)) return found;
    return placement_.store_for_new_replica(key.topic);
}

bool ShardStores::is_lost(const SegmentKey& key) const {
    return !offline_.empty() && !store_with(key) &&
           std::ranges::any_of(offline_,
                               [&](std::uint32_t each) { return placement_.may_have(each, key); });
}

// --- writing ---

void ShardStores::write(cluster::DiskWrite write) {
    if (hosts_.size() == 1) return hosts_.front()->write(std::move(write));
    const SegmentKey key = write.key;
    std::optional<std::uint32_t> number = homeless_.contains(key) ? std::nullopt : store_for(key);
    // No store has this replica, so its removal only needs to be reported, and must not wait.
    if (!number && std::holds_alternative<cluster::RemoveCopy>(write.operation)) {
        homeless_.erase(key);
        number = 0;
    }
    if (number) return write_to(*number, std::move(write));
    homeless_[key].push_back(std::move(write));
}

void ShardStores::write_to(std::uint32_t number, cluster::DiskWrite write) {
    in_flight_[write.key] = {number, write.ticket};
    at(number).write(std::move(write));
}

void ShardStores::submit() {
    for (auto waiting = homeless_.begin(); waiting != homeless_.end();) {
        const std::optional<std::uint32_t> number = store_for(waiting->first);
        if (number)
            for (cluster::DiskWrite& each : waiting->second) write_to(*number, std::move(each));
        waiting = number ? homeless_.erase(waiting) : std::next(waiting);
    }
    for (StoreHost* const host : online_) host->submit();
}

bool ShardStores::has_done() const {
    return std::ranges::any_of(online_, [](StoreHost* host) { return host->store().has_done(); });
}

void ShardStores::take_done(const OnDone& on_done, const OnDone& on_own) {
    for (std::uint32_t number = 0; number < hosts_.size(); ++number) {
        if (!is_online(number)) continue;
        for (const replica_store::Done& done : at(number).take_done()) {
            if (done.ticket < kFirstOwnTicket) {
                const auto last = in_flight_.find(done.key);
                if (last != in_flight_.end() && last->second.last_ticket == done.ticket)
                    in_flight_.erase(last);
                on_done(done);
                continue;
            }
            const auto removed = ignored_.find({done.key, number});
            if (removed != ignored_.end() && removed->second == done.ticket)
                ignored_.erase(removed);
            on_own(done);
        }
    }
}

// --- failures ---

Result<bool> ShardStores::drop_failed_stores() {
    for (std::uint32_t number = 0; number < hosts_.size(); ++number) {
        if (!is_online(number)) continue;
        const Status status = at(number).status();
        if (!status && !placement_.fail(number, status.error())) return status.error();
        // A disk without other writes would never go offline.  A failed probe stops no broker.
        const Status& probe = at(number).probe_status();
        if (!probe && probe.error().code == Errc::kIo) placement_.fail(number, probe.error());
    }
    // Another shard may have noticed the failure first.
    const std::uint32_t failures = placement_.failure_count();
    if (std::exchange(known_failures_, failures) == failures) return false;
    for (std::uint32_t number = 0; number < hosts_.size(); ++number)
        if (is_online(number) && !placement_.is_online(number)) take_offline(number);
    std::erase_if(homeless_, [this](const auto& waiting) { return is_lost(waiting.first); });
    return true;
}

// The store stays open, because jobs may still use it.
void ShardStores::take_offline(std::uint32_t number) {
    at(number).driver().stop();
    offline_.push_back(number);
    std::erase(online_, &at(number));
    std::erase_if(in_flight_, [&](const auto& entry) { return entry.second.store == number; });
    std::erase_if(ignored_, [&](const auto& entry) { return entry.first.second == number; });
}

// --- moves ---

std::uint64_t ShardStores::write_own(std::uint32_t number, cluster::DiskWrite write) {
    ignored_[{write.key, number}] = 0;
    write.ticket = ++last_own_ticket_;
    at(number).write(std::move(write));
    return last_own_ticket_;
}

void ShardStores::switch_to(const SegmentKey& key, std::uint32_t from, std::uint32_t to) {
    ignored_.erase({key, to});
    remove_ignored(key, from);
}

void ShardStores::remove_ignored(const SegmentKey& key, std::uint32_t number) {
    if (!is_online(number)) return;
    const std::uint64_t ticket =
        write_own(number, {.key = key, .operation = cluster::RemoveCopy{}});
    ignored_[{key, number}] = ticket;
}

bool ShardStores::has_ignored(cluster::TopicId id) const {
    const auto first = ignored_.lower_bound({{id, 0}, 0});
    return first != ignored_.end() && first->first.first.topic == id;
}

}  // namespace walrus::member
