#include "walrus/simulator/broker/transactional_producer.h"

#include <utility>

namespace walrus::broker_sim {

TransactionalProducer::TransactionalProducer(BrokerCluster& cluster, TransactionChecker& checker,
                                             std::deque<CheckedPartition>& partitions)
    : context_(cluster.context()),
      checker_(checker),
      partitions_(partitions),
      coordinator_(cluster),
      who_{checker.transactional_id()} {
    for (const CheckedPartition& each : partitions)
        writers_.emplace_back(cluster, each.partition());
    const auto init = [who = who_](Coordinator& coordinator, const Coordinator::Done& done) {
        coordinator.init(who, kTransactionTimeoutMs, done);
    };
    send({"InitProducerId", init, [this](const Response& response) {
              uses_version_2_ = response.has_version_2 && context_.one_in(2);
              adopt(response.who);
              think(&TransactionalProducer::begin);
          }});
}

void TransactionalProducer::adopt(const broker::Transactor& who) {
    who_ = who;
    checker_.on_initialized(who_);
    for (PartitionWriter& writer : writers_) {
        writer.set_producer(who_.producer, who_.epoch, true);
        if (uses_version_2_) writer.add_partition_implicitly();
    }
}

bool TransactionalProducer::is_idle() const {
    return !is_waiting_ && unacknowledged_ == 0;
}

void TransactionalProducer::send(const Request& request) {
    is_waiting_ = !has_stopped_;
    if (has_stopped_) return;
    if (request.commits) ++transaction_->commit_requests;
    const bool was_fenced = who_.producer >= 0 && checker_.is_fenced(who_);
    coordinator_.request<Response>(
        [operation = request.operation](BrokerHost& host, const Respond<Response>& respond) {
            if (const ErrorCode error = host.groups().refusal(); error != ErrorCode::kNone)
                return respond({error});
            operation(*host.broker().transactions(),
                      [respond,
                       has_version_2 = host.broker().transactions()->has_transaction_version_2()](
                          ErrorCode error, const broker::Transactor& who) {
                          respond({error, who, has_version_2});
                      });
        },
        [this, request, was_fenced](const std::optional<Response>& response) {
            on_response(request, response.value_or(Response{ErrorCode::kRequestTimedOut}),
                        was_fenced);
        });
}

void TransactionalProducer::on_response(const Request& request, const Response& response,
                                        bool was_fenced) {
    const std::string_view error = protocol::kafka::error_name(response.error);
    context_.trace("{} of '{}' as {}/{}, transaction {}: {}", request.name, who_.name,
                   who_.producer, who_.epoch, transaction_ == nullptr ? 0 : transaction_->number,
                   error);
    if (coordinator_.should_retry(response.error))
        return context_.after_ms(40, [this, request] { send(request); });
    is_waiting_ = false;
    if (response.error == ErrorCode::kNone) {
        if (was_fenced)
            context_.fail("zombie-not-fenced", "{} of '{}' succeeded with the old epoch {}",
                          request.name, who_.name, who_.epoch);
        return request.on_success(response);
    }
    has_stopped_ = true;
    context_.count(was_fenced ? "zombies fenced" : "producers fenced");
    if (response.error != ErrorCode::kProducerFenced)
        context_.fail("unexpected-error", "{} of '{}' failed with {}", request.name, who_.name,
                      error);
    if (request.commits && --transaction_->commit_requests == 0 && transaction_->is_committed)
        context_.fail("atomicity", "the commit of transaction {} of '{}' failed, but took effect",
                      transaction_->number, who_.name);
}

void TransactionalProducer::think(void (TransactionalProducer::*step)()) {
    const std::uint64_t max_ms = context_.one_in(80) ? 2 * kTransactionTimeoutMs : 120;
    context_.after_ms(context_.between(0, max_ms), [this, step] {
        if (!has_stopped_) (this->*step)();
    });
}

void TransactionalProducer::begin() {
    transaction_ = checker_.begin_transaction();
    will_commit_ = !context_.one_in(4);
    added_.clear();
    std::vector<broker::TopicPartition> places;
    const std::size_t certain = context_.between(0, partitions_.size() - 1);
    for (std::size_t i = 0; i < partitions_.size(); ++i) {
        if (i != certain && context_.one_in(2)) continue;
        added_.push_back(i);
        places.push_back(partitions_[i].partition());
    }
    if (uses_version_2_) return produce();
    const auto add = [who = who_, places](Coordinator& coordinator, const Coordinator::Done& done) {
        coordinator.add(who, places, done);
    };
    send({"AddPartitionsToTxn", add,
          [this](const Response&) { think(&TransactionalProducer::produce); }});
}

// A transaction that will abort reuses the keys of an earlier one.  Compaction must not take its
// records for the latest values.
void TransactionalProducer::produce() {
    const std::uint64_t owner =
        will_commit_ ? transaction_->number : context_.between(1, transaction_->number);
    const bool was_fenced = checker_.is_fenced(who_);
    for (const std::size_t index : added_) {
        for (std::uint64_t batch = context_.between(1, 2); batch > 0; --batch) {
            ++unacknowledged_;
            const SimRecord record{.key = fmt::format("{}/{}/{}", who_.name, owner, batch)};
            partitions_[index].checker().write(
                writers_[index], {record}, transaction_,
                [this, was_fenced](const auto& result) { on_produced(result, was_fenced); });
        }
    }
}

void TransactionalProducer::on_produced(const broker::AppendResult& result, bool was_fenced) {
    using broker::AppendOutcome;
    if (is_acknowledged(result) && was_fenced)
        context_.fail("zombie-not-fenced", "a batch of '{}' was stored with the old epoch {}",
                      who_.name, who_.epoch);
    if (!is_acknowledged(result)) {
        if (result.outcome != AppendOutcome::kProducerFenced &&
            result.outcome != AppendOutcome::kInvalidProducerIdMapping &&
            result.outcome != AppendOutcome::kNotInTransaction)
            context_.fail("batch-rejected", "a batch of '{}' got the outcome {}", who_.name,
                          static_cast<int>(result.outcome));
        has_stopped_ = true;
        context_.count(was_fenced ? "zombies fenced" : "producers fenced");
    }
    if (--unacknowledged_ > 0) return;
    think(context_.one_in(2) ? &TransactionalProducer::add_offsets : &TransactionalProducer::end);
}

void TransactionalProducer::add_offsets() {
    std::vector<broker::OffsetCommit> offsets;
    offsets.reserve(TransactionChecker::kOffsetPartitions);
    const broker::CommittedOffset offset{.offset = Offset{transaction_->number},
                                         .commit_time_ms = context_.schedule().clock().wall_ms()};
    for (std::int32_t index = 0; index < TransactionChecker::kOffsetPartitions; ++index)
        offsets.push_back({checker_.topic(), index, offset});
    const auto add_group = [who = who_](Coordinator& coordinator, const Coordinator::Done& done) {
        coordinator.add_group(who, who.name, done);
    };
    const auto commit = [who = who_, offsets, adds_group = uses_version_2_](
                            Coordinator& coordinator, const Coordinator::Done& done) {
        coordinator.add_offsets(who, who.name, offsets, done, adds_group);
    };
    const auto on_added = [this](const Response&) {
        checker_.on_offsets_added(transaction_);
        think(&TransactionalProducer::end);
    };
    if (uses_version_2_) return send({"TxnOffsetCommit", commit, on_added});
    send({"AddOffsetsToTxn", add_group, [this, commit, on_added](const Response&) {
              send({"TxnOffsetCommit", commit, on_added});
          }});
}

void TransactionalProducer::end() {
    const auto end_transaction = [who = who_, commits = will_commit_, bumps = uses_version_2_](
                                     Coordinator& coordinator, const Coordinator::Done& done) {
        bumps ? coordinator.end_epoch(who, commits, done) : coordinator.end(who, commits, done);
    };
    const auto on_ended = [this](const Response& response) {
        if (uses_version_2_) {
            context_.count("epochs bumped by EndTxn");
            adopt(response.who);
        }
        if (will_commit_) transaction_->is_committed = true;
        context_.count(will_commit_ ? "transactions committed" : "transactions aborted");
        checker_.check_offsets();
        think(&TransactionalProducer::begin);
    };
    send({will_commit_ ? "EndTxn(commit)" : "EndTxn(abort)", end_transaction, on_ended,
          will_commit_});
}

}  // namespace walrus::broker_sim
