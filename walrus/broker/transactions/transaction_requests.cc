// The client requests of TransactionCoordinator, each as a rule that changes one transaction.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/core.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/cluster/metadata/metadata_size.h"
#include "walrus/protocol/kafka/standby_messages.h"

namespace walrus::broker {

void abort_for_timeout(const std::string& name, Transaction& transaction, net::Seldom& log_limiter,
                       std::uint64_t now_ms) {
    if (log_limiter.is_due("timeout of " + name, now_ms))
        log(LogLevel::kInfo,
            fmt::format("aborting the transaction of transactional id '{}' (producer id {}): "
                        "it has been open for longer than its transaction.timeout.ms of {}",
                        name, transaction.producer, transaction.timeout_ms));
    transaction.time_out();
}

std::string describe_forced_abort(const std::string& name, cluster::ProducerId producer) {
    return fmt::format(
        "aborting the transaction of transactional id '{}' (producer id {}) at the request of an "
        "admin client",
        name, producer);
}

void TransactionCoordinator::init(const Transactor& who, std::int64_t timeout_ms, Done done) {
    const std::uint64_t max_ms = core_.options.transaction_max_timeout_ms;
    if (timeout_ms <= 0 || std::cmp_greater(timeout_ms, max_ms)) {
        if (log_limiter_.is_due("invalid timeout", core_.loop.now_ms()))
            log(LogLevel::kWarn,
                fmt::format("cannot initialize transactional id '{:.200}': transaction.timeout.ms "
                            "is {}, but must be between 1 and {}; change it, or raise "
                            "transaction_max_timeout_ms on every broker",
                            who.name, timeout_ms, max_ms));
        return done(ErrorCode::kInvalidTransactionTimeout, {});
    }
    const auto rule = [this, who, timeout_ms](Transaction& transaction, cluster::ProducerId fresh) {
        return transaction.init(who, static_cast<std::uint64_t>(timeout_ms), fresh,
                                core_.loop.wall_ms());
    };
    submit(who.name, {.rule = rule, .done = std::move(done), .takes_producer = true});
}

void TransactionCoordinator::add(const Transactor& who, const std::vector<TopicPartition>& places,
                                 Done done) {
    Participants more;
    for (const TopicPartition& place : places) {
        const cluster::Topic* const topic = core_.find(place.topic, place.partition);
        if (topic == nullptr) return done(ErrorCode::kUnknownTopicOrPartition, {});
        // Even an abort would write a marker, which shifts the offsets of a standby's copy.
        if (core_.configs.setting(topic->config, protocol::kafka::kStandbyConfig) == "true")
            return done(ErrorCode::kPolicyViolation, {});
        more.partitions.push_back(topic->id);
    }
    add_participants(who, std::move(more), std::move(done));
}

void TransactionCoordinator::add_group(const Transactor& who, const std::string& group, Done done) {
    add_participants(who, {.groups = {group}}, std::move(done));
}

void TransactionCoordinator::add_participants(const Transactor& who, Participants more, Done done) {
    auto rule = [this, who, more = std::move(more)](Transaction& transaction, cluster::ProducerId) {
        return transaction.add(who, more, core_.loop.wall_ms());
    };
    submit(who.name, {.rule = std::move(rule), .done = std::move(done), .adds = true});
}

void TransactionCoordinator::add_offsets(const Transactor& who, const std::string& group,
                                         const std::vector<OffsetCommit>& offsets, Done done,
                                         bool adds_group) {
    if (group.empty() || group.size() > cluster::kMaxNameBytes)
        return done(ErrorCode::kInvalidGroupId, {});
    std::vector<cluster::CursorCommit> commits;
    std::vector<PendingOffsets::Key> keys;
    for (const auto& [name, partition, committed] : offsets) {
        const cluster::Topic* const topic = core_.find(name, partition);
        if (topic == nullptr) return done(ErrorCode::kUnknownTopicOrPartition, {});
        if (committed.metadata.size() > cluster::kMaxCommitMetadataBytes)
            return done(ErrorCode::kOffsetMetadataTooLarge, {});
        commits.push_back({.topic = topic->id,
                           .consumer = group,
                           .offset = committed.offset,
                           .note = note_of(committed)});
        keys.emplace_back(group, topic->id);
    }
    // The end of a transaction stores its offsets whatever the limit, so a new group waits here.
    const cluster::ClusterData& data = core_.state().data();
    if (!data.group_index.groups().contains(group)) {
        const Status fits = cluster::check_growth_fits(
            data, {commits.size() * cluster::GroupIndex::offset_bytes(group, {})});
        if (!fits && log_limiter_.is_due("metadata limit", core_.loop.now_ms()))
            log(LogLevel::kWarn,
                fmt::format("cannot add offsets of consumer group '{:.200}' to a transaction: {}",
                            group, fits.error().message));
        if (!fits) return done(ErrorCode::kCoordinatorNotAvailable, {});
    }
    auto rule = [this, who, group, adds_group, commits = std::move(commits)](
                    Transaction& transaction, cluster::ProducerId) mutable {
        for (cluster::CursorCommit& commit : commits)
            commit.generation = core_.state().applied_index();
        if (adds_group) {
            const ErrorCode error = transaction.add(who, {.groups = {group}}, core_.loop.wall_ms());
            if (error != ErrorCode::kNone) return error;
        }
        return transaction.add_offsets(who, commits);
    };
    submit(who.name,
           {.rule = std::move(rule), .done = std::move(done), .offsets = std::move(keys)});
}

void TransactionCoordinator::join_group(const Transactor& who, const std::string& group,
                                        bool adds_group, Stamped done) {
    if (!core_.has_group_logs) return done(ErrorCode::kNotCoordinator, 0);
    const auto serial = std::make_shared<std::uint64_t>();
    auto rule = [this, who, group, adds_group, serial](Transaction& transaction,
                                                       cluster::ProducerId) {
        *serial = transaction.serial;
        if (adds_group) {
            const ErrorCode error = transaction.add(who, {.groups = {group}}, core_.loop.wall_ms());
            if (error != ErrorCode::kNone) return error;
        }
        return transaction.join_group(who, group);
    };
    auto on_joined = [serial, done = std::move(done)](ErrorCode error, const Transactor&) {
        done(error, *serial);
    };
    submit(who.name, {.rule = std::move(rule), .done = std::move(on_joined), .adds = true});
}

void TransactionCoordinator::end(const Transactor& who, bool commits, Done done) {
    const auto rule = [who, commits](Transaction& transaction, cluster::ProducerId) {
        return transaction.end(who, commits);
    };
    submit(who.name, {.rule = rule, .done = std::move(done), .commits = commits});
}

void TransactionCoordinator::end_epoch(const Transactor& who, bool commits, Done done) {
    const auto rule = [who, commits](Transaction& transaction, cluster::ProducerId) {
        return transaction.end_epoch(who, commits);
    };
    auto on_ended = [this, who, done = std::move(done)](ErrorCode error, const Transactor& next) {
        // The coordinator changed after the decision.  The retry gets the new epoch.
        if (error == ErrorCode::kNone && next.producer < 0)
            return done(ErrorCode::kNotCoordinator, {});
        if (next.epoch <= Transaction::kLastEpoch) return done(error, next);
        const auto renew = [who](Transaction& transaction, cluster::ProducerId fresh) {
            return transaction.renew(who, fresh);
        };
        submit(who.name, {.rule = renew, .done = done, .takes_producer = true});
    };
    submit(who.name, {.rule = rule, .done = std::move(on_ended), .commits = commits});
}

void TransactionCoordinator::add_for_producer(cluster::ProducerId producer, std::uint16_t epoch,
                                              std::vector<cluster::TopicId> partitions, Done done) {
    if (!is_coordinator() || stage_ == Stage::kLoading) return done(ErrorCode::kNotCoordinator, {});
    const auto id = static_cast<std::int64_t>(producer);
    const Transactor who{std::string(name_of(id)), id, static_cast<std::int16_t>(epoch)};
    // The previous transaction's markers can take long, and the batch holds up its connection.
    if (transaction_of(*core_.member, producer).is_decided())
        return done(ErrorCode::kConcurrentTransactions, {});
    if (!who.name.empty())
        return add_participants(who, {.partitions = std::move(partitions)}, std::move(done));
    // A coordinator that has been replaced does not know the newer producers.
    core_.member->read_barrier([this, id, done = std::move(done)](const Status& status) {
        const bool is_unknown = status && is_coordinator() && name_of(id).empty();
        done(is_unknown ? ErrorCode::kInvalidProducerIdMapping : ErrorCode::kNotCoordinator, {});
    });
}

}  // namespace walrus::broker
