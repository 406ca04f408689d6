#include "walrus/broker/transactions/logs/logged_ids.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "walrus/base/log.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/logs/transaction_entries.h"

namespace walrus::broker {

LoggedIds::LoggedIds(MainCore& core, std::function<void(cluster::ProducerId)> on_removed)
    : core_(core),
      limits_(core.options.transactional_id_expiration_ms, core.options.max_transactional_ids,
              core.options.transactional_id_bytes),
      on_removed_(std::move(on_removed)) {}

void LoggedIds::entry_changed(std::uint32_t log, std::string_view name, int growth) {
    if (growth > 0) logs_.at(log).stored += {1, logged_id_bytes(name)};
    if (growth < 0) logs_.at(log).stored -= {1, logged_id_bytes(name)};
}

void LoggedIds::enlist(std::uint32_t log, const Transaction& transaction) {
    logs_.at(log).oldest_first.push({transaction.began_ms, transaction.producer});
}

IdUsage LoggedIds::usage() const {
    IdUsage used;
    for (const Log& log : logs_) {
        used += log.stored;
        used -= log.removing;
    }
    return used;
}

void LoggedIds::add_to(TransactionStats& stats) const {
    for (const Log& log : logs_) {
        stats.ids += log.stored.count;
        stats.id_bytes += log.stored.bytes;
    }
    stats.evictions += counters_.evictions;
    stats.expirations += counters_.expirations;
    stats.rejections += counters_.rejections;
}

bool LoggedIds::make_space(const std::string& name) {
    if (!limits_.is_full(core_.state(), usage())) return true;
    remove_slice(true);
    if (running_removals_ > 0) return true;
    ++counters_.rejections;
    if (log_limiter_.is_due("no space", core_.loop.now_ms()))
        log(LogLevel::kWarn, limits_.describe_rejection(core_.state(), usage(), name));
    return false;
}

std::uint32_t LoggedIds::oldest_log() const {
    std::uint32_t oldest = 0;
    for (std::uint32_t log = 1; log < logs_.size(); ++log)
        if (!logs_[log].oldest_first.empty() &&
            (oldest == 0 || logs_[log].oldest_first.top() < logs_[oldest].oldest_first.top()))
            oldest = log;
    return oldest;
}

void LoggedIds::remove_slice(bool needs_space) {
    if (core_.is_closed || (running_removals_ > 0 && !needs_space)) return;
    const std::uint64_t wall_ms = core_.loop.wall_ms();
    IdUsage left = usage();
    const IdUsage target = limits_.target(core_.state(), left, needs_space);
    std::vector<std::pair<std::uint32_t, Candidate>> in_use;
    std::size_t examined = 0;
    for (; examined < TransactionalIds::kSliceIds; ++examined) {
        const std::uint32_t log = oldest_log();
        if (log == 0) break;
        auto& candidates = logs_[log].oldest_first;
        const Candidate oldest = candidates.top();
        const bool is_expired = limits_.is_expired(oldest.last_used_ms, wall_ms);
        if (!is_expired && !left.exceeds(target)) break;
        candidates.pop();
        const CoordinatorState& state = *core_.coordinators->state(log);
        const std::string name(state.get_committed(transactional_producer_key(oldest.producer)));
        if (name.empty()) continue;  // The id has a new producer id.
        const Transaction stored =
            decode_logged_transaction(state.get_committed(transactional_id_key(name))).transaction;
        if (stored.is_unfinished()) {
            in_use.emplace_back(log, Candidate{wall_ms, oldest.producer});
        } else if (core_.state().note(transaction_note(name)).version != 0) {
            in_use.emplace_back(log, oldest);  // It would come back from there with an old epoch.
        } else if (stored.began_ms > oldest.last_used_ms) {
            enlist(log, stored);
        } else {
            left -= {1, logged_id_bytes(name)};
            remove(log, name, stored, is_expired);
        }
    }
    for (const auto& [log, candidate] : in_use) logs_[log].oldest_first.push(candidate);
    // The slice has only corrected the times of its candidates.
    if (examined == TransactionalIds::kSliceIds && in_use.size() < examined &&
        running_removals_ == 0)
        core_.later([this] { remove_due(); }, 1);
}

void LoggedIds::remove(std::uint32_t log, const std::string& name, const Transaction& idle,
                       bool is_expired) {
    const auto was_idle = std::make_shared<bool>();
    const auto operation = [name, idle, was_idle](CoordinatorState& state) {
        *was_idle =
            decode_logged_transaction(state.get(transactional_id_key(name))).transaction == idle;
        if (*was_idle) put_transactional_id(state, name, idle.producer, 0, "");
    };
    const auto on_stored = [this, log, name, idle, is_expired, was_idle](const Status& status) {
        if (--running_removals_ == 0 && status) core_.later([this] { remove_due(); }, 1);
        if (core_.coordinators->state(log) == nullptr) return;
        logs_[log].removing -= {1, logged_id_bytes(name)};
        if (!status || !*was_idle) return enlist(log, idle);
        on_removed_(idle.producer);
        ++(is_expired ? counters_.expirations : counters_.evictions);
        if (!is_expired && log_limiter_.is_due("eviction", core_.loop.now_ms()))
            walrus::log(LogLevel::kInfo,
                        limits_.describe_eviction(core_.state(), usage(), name, idle.began_ms,
                                                  core_.loop.wall_ms(), counters_.evictions));
    };
    ++running_removals_;
    logs_[log].removing += {1, logged_id_bytes(name)};
    core_.coordinators->submit(log, operation, on_stored);
}

}  // namespace walrus::broker
