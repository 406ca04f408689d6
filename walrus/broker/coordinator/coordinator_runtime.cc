#include "walrus/broker/coordinator/coordinator_runtime.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/segments/health/cluster_health.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kCoordinatorRuntimeTickMs = 1'000;
// One tick examines this many entries of all logs together.
constexpr std::size_t kObsoleteChecksPerTick = 2'000;
constexpr std::uint64_t kObsoleteHurryPauseMs = 20;

}  // namespace

const cluster::Topic* CoordinatorRuntime::partition(std::uint32_t log) const {
    return core_.is_closed ? nullptr : core_.state().find_topic(cluster::coordinator_log_name(log));
}

const cluster::Topic* CoordinatorRuntime::log_of(std::string_view group) const {
    return partition(cluster::coordinator_log_number(group));
}

cluster::NodeId CoordinatorRuntime::find_leader(std::uint32_t log) {
    if (const cluster::Topic* const found = partition(log)) return core_.leader_of(*found);
    if (!core_.is_closed) configure(log, cluster::coordinator_target_factor(1));
    return cluster::kNobody;
}

bool CoordinatorRuntime::is_offline(std::uint32_t log) const {
    constexpr std::uint64_t kFailoverTicks = 3;
    const cluster::Topic* const found = partition(log);
    return leaderless_ticks_.at(log) >= kFailoverTicks && found != nullptr &&
           core_.leader_of(*found) == cluster::kNobody;
}

const cluster::Topic* CoordinatorRuntime::writable_log(std::string_view group,
                                                       std::uint32_t replication_factor) {
    if (core_.is_closed || !core_.state().has(cluster::Feature::kCoordinatorLogs)) return nullptr;
    const cluster::Topic* const log = log_of(group);
    const std::uint32_t needed = cluster::coordinator_target_factor(replication_factor);
    if (log == nullptr || cluster::target_factor(log->config) < needed) {
        configure(cluster::coordinator_log_number(group), needed);
        return nullptr;
    }
    return core_.leader_of(*log) != cluster::kNobody ? log : nullptr;
}

void CoordinatorRuntime::configure(std::uint32_t number, std::uint32_t target_factor) {
    if (configuring_.contains(number)) return;
    const cluster::ClusterData& data = core_.state().data();
    const std::string name = cluster::coordinator_log_name(number);
    const cluster::Topic* const log = core_.state().find_topic(name);
    auto config = cluster::coordinator_log_config(data, target_factor);
    // A log depends on a single replica only while the metadata does.
    if (config && core_.member->voters().size() > 1) config->min_ack = config->ack_quorum;
    if (!config || (log != nullptr && log->config == *config)) return;
    cluster::CommandBody command;
    if (log != nullptr) {
        command = cluster::UpdateTopic{log->id, log->version, *config};
    } else {
        const auto first = cluster::place_segment(
            data, {.config = *config,
                   .spread = number,
                   .wall_ms = core_.loop.wall_ms(),
                   .conditions = core_.cluster_member->health().conditions()});
        if (!first) return;
        command = cluster::CreateTopic{name, *config, *first};
    }
    configuring_.insert(number);
    // The delay limits the proposals while the metadata rejects them.
    core_.member->propose(std::move(command), scope_.guard([this, number](const auto&) {
        core_.later([this, number] { configuring_.erase(number); }, kCoordinatorRuntimeTickMs);
    }));
}

const CoordinatorState* CoordinatorRuntime::state(std::uint32_t log) const {
    return leads(log) ? led_[log].log->state() : nullptr;
}

void CoordinatorRuntime::submit(std::uint32_t log, CoordinatorOperation operation,
                                StatusCallback done) {
    if (log >= led_.size() || !leads(log))
        return done(Error{Errc::kNotLeader, "this broker does not lead the coordinator log"});
    ++operations_;
    led_[log].log->submit(std::move(operation), std::move(done));
}

std::uint32_t CoordinatorRuntime::number_of(cluster::TopicId partition) const {
    const cluster::Topic* const log = core_.topic(partition);
    if (log == nullptr || !cluster::is_coordinator_log(*log)) return 0;
    const std::uint64_t number =
        leading_number(std::string_view(log->name).substr(cluster::kCoordinatorLogPrefix.size()));
    return number < led_.size() ? static_cast<std::uint32_t>(number) : 0;
}

std::size_t CoordinatorRuntime::led_logs() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(led_, [](const Led& led) { return led.log != nullptr; }));
}

std::uint64_t CoordinatorRuntime::state_bytes() const {
    constexpr std::uint64_t kOverheadBytesPerEntry = 128;
    std::uint64_t bytes = 0;
    for (const Led& led : led_)
        if (const CoordinatorState* const state = led.log ? led.log->state() : nullptr)
            bytes += state->size_bytes() + state->entries().size() * kOverheadBytesPerEntry;
    return bytes;
}

void CoordinatorRuntime::log_changed(const cluster::Topic& log) {
    if (!std::exchange(is_ticking_, true))
        core_.later(scope_.guard([this] { tick(); }), kCoordinatorRuntimeTickMs);
    const std::uint32_t number = number_of(log.id);
    if (number == 0) return;
    const bool is_leader = core_.leads(log);
    const std::uint32_t epoch = log.last().leader_epoch;
    if (leads(number) && (!is_leader || led_[number].leader_epoch != epoch)) {
        std::exchange(led_[number], {})
            .log->close({Errc::kNotLeader, "this broker no longer leads the coordinator log"});
        hooks_.leadership_changed(number);
    }
    if (!is_leader || leads(number)) return;
    CoordinatorLog::Listener listener{std::bind_front(hooks_.entry_changed, number),
                                      std::bind_front(hooks_.loaded, number),
                                      std::bind_front(hooks_.unloaded, number)};
    const auto led = std::make_shared<CoordinatorLog>(core_, log.id, std::move(listener));
    led_[number] = {led, epoch};
    led->load();
    hooks_.leadership_changed(number);
}

void CoordinatorRuntime::close() {
    scope_.cancel();
    for (const Led& led : std::exchange(led_, {}))
        if (led.log != nullptr) led.log->close(broker_closed());
}

void CoordinatorRuntime::tick() {
    core_.later(scope_.guard([this] { tick(); }), kCoordinatorRuntimeTickMs);
    const std::size_t checks = kObsoleteChecksPerTick / std::max<std::size_t>(led_logs(), 1);
    for (Led& led : led_) {
        // A proposal can change the leaderships before it returns.
        const std::shared_ptr<CoordinatorLog> log = led.log;
        if (log == nullptr) continue;
        delete_obsolete(led, checks);
        log->drop_replaced_segments();
        log->check_timeout();
    }
    for (std::uint32_t number = 1; number <= cluster::kCoordinatorLogs; ++number) {
        const cluster::Topic* const log = partition(number);
        if (log == nullptr) continue;
        std::uint64_t& ticks = leaderless_ticks_.at(number);
        ticks = core_.leader_of(*log) == cluster::kNobody ? ticks + 1 : 0;
        if (core_.member->controller() == core_.self())
            configure(number, cluster::target_factor(log->config));
    }
}

void CoordinatorRuntime::delete_obsolete_soon() {
    if (led_logs() == 0) return;
    for (Led& led : led_) led.hurried_checks = led.log == nullptr ? 0 : SIZE_MAX;
    if (!std::exchange(is_hurrying_, true))
        core_.later(scope_.guard([this] { hurry(); }), kObsoleteHurryPauseMs);
}

// Each search continues where it is, so that frequent deletions cannot keep it from any entry.
void CoordinatorRuntime::hurry() {
    const auto is_hurried = [](const Led& led) { return led.hurried_checks > 0; };
    const auto logs = static_cast<std::size_t>(std::ranges::count_if(led_, is_hurried));
    for (Led& led : led_) {
        if (!is_hurried(led) || led.log->state() == nullptr) continue;
        led.hurried_checks = std::min(led.hurried_checks, led.log->state()->entries().size());
        const std::size_t count = std::min(led.hurried_checks, kObsoleteChecksPerTick / logs);
        led.hurried_checks -= count;
        delete_obsolete(led, count);
    }
    is_hurrying_ = std::ranges::any_of(led_, is_hurried);
    if (is_hurrying_) core_.later(scope_.guard([this] { hurry(); }), kObsoleteHurryPauseMs);
}

void CoordinatorRuntime::delete_obsolete(Led& led, std::size_t count) {
    const CoordinatorState* const state = led.log->state();
    if (state == nullptr) return;
    const CoordinatorState::Entries& entries = state->entries();
    std::vector<std::string> keys;
    auto at = entries.lower_bound(led.next_key);
    for (count = std::min(count, entries.size()); count > 0; --count, ++at) {
        if (at == entries.end()) at = entries.begin();
        if (hooks_.is_obsolete(at->first, at->second)) keys.push_back(at->first);
    }
    led.next_key = at == entries.end() ? "" : at->first;
    if (keys.empty()) return;
    led.log->submit(
        [this, keys = std::move(keys)](CoordinatorState& current) {
            for (const std::string& key : keys)
                if (hooks_.is_obsolete(key, current.get(key))) current.put(key, "");
        },
        [](const Status&) {});
}

}  // namespace walrus::broker
