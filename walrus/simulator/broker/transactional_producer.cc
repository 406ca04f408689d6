#include "walrus/simulator/broker/transactional_producer.h"

#include <utility>

namespace walrus::broker_sim {

TransactionalProducer::TransactionalProducer(BrokerCluster& cluster, TransactionChecker& checker,
                                             std::deque<CheckedPartition>& partitions)
    : cluster_(cluster),
      context_(cluster.context()),
      checker_(checker),
      partitions_(partitions),
      coordinator_(cluster),
      who_{checker.transactional_id()} {
    for (const CheckedPartition& each : partitions)
        writers_.emplace_back(cluster, each.partition());
    send(wire::InitProducerIdRequest{who_.name, kTransactionTimeoutMs}, {},
         [this](const auto& response) {
             uses_version_2_ = context_.one_in(2);
             adopt({who_.name, response.producer_id, response.producer_epoch});
             think(&TransactionalProducer::begin);
         });
}

void TransactionalProducer::adopt(const broker::Transactor& who) {
    who_ = who;
    checker_.on_initialized(who_);
    for (PartitionWriter& writer : writers_) {
        writer.set_producer(who_.producer, who_.epoch, who_.name);
        if (uses_version_2_) writer.add_partition_implicitly();
    }
}

bool TransactionalProducer::is_idle() const {
    return !is_waiting_ && unacknowledged_ == 0;
}

template <class Request>
void TransactionalProducer::send(const Request& request, const SendOptions& options,
                                 const std::function<void(const ResponseOf<Request>&)>& on_success,
                                 bool commits) {
    is_waiting_ = !has_stopped_;
    if (has_stopped_) return;
    if (commits) ++transaction_->commit_requests;
    const bool was_fenced = who_.producer >= 0 && checker_.is_fenced(who_);
    ClientConnection* const connection =
        Request::kKey == wire::ApiKey::kTxnOffsetCommit ? &group_coordinator_ : &coordinator_;
    connection->send(request, options, [=, this](ErrorCode error, const auto& response) {
        if (connection->should_retry(error))
            return context_.after_ms(40,
                                     [=, this] { send(request, options, on_success, commits); });
        if (check_response(wire::api_of(Request::kKey).name, error, was_fenced, commits))
            on_success(response);
    });
}

bool TransactionalProducer::check_response(std::string_view api, ErrorCode error, bool was_fenced,
                                           bool commits) {
    context_.trace("{} of '{}' as {}/{}, transaction {}: {}", api, who_.name, who_.producer,
                   who_.epoch, transaction_ == nullptr ? 0 : transaction_->number,
                   wire::error_name(error));
    is_waiting_ = false;
    if (error == ErrorCode::kNone) {
        if (was_fenced)
            context_.fail("zombie-not-fenced", "{} of '{}' succeeded with the old epoch {}", api,
                          who_.name, who_.epoch);
        return true;
    }
    has_stopped_ = true;
    context_.count(was_fenced ? "zombies fenced" : "producers fenced");
    if (error != ErrorCode::kProducerFenced && error != ErrorCode::kInvalidProducerEpoch)
        context_.fail("unexpected-error", "{} of '{}' failed with {}", api, who_.name,
                      wire::error_name(error));
    if (commits && --transaction_->commit_requests == 0 && transaction_->is_committed)
        context_.fail("atomicity", "the commit of transaction {} of '{}' failed, but took effect",
                      transaction_->number, who_.name);
    return false;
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
    wire::TopicPartitions places{checker_.topic()};
    const std::size_t certain = context_.between(0, partitions_.size() - 1);
    for (std::size_t i = 0; i < partitions_.size(); ++i) {
        if (i != certain && context_.one_in(2)) continue;
        added_.push_back(i);
        places.partitions.push_back(partitions_[i].partition().partition);
    }
    if (uses_version_2_) return produce();
    send(wire::AddPartitionsToTxnRequest{{who_.name, who_.producer, who_.epoch, false, {places}}},
         {.max_version = 3}, [this](const auto&) { think(&TransactionalProducer::produce); });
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

void TransactionalProducer::on_produced(const ProduceResult& result, bool was_fenced) {
    if (result.is_acknowledged() && was_fenced)
        context_.fail("zombie-not-fenced", "a batch of '{}' was stored with the old epoch {}",
                      who_.name, who_.epoch);
    if (!result.is_acknowledged()) {
        if (result.error != ErrorCode::kInvalidProducerEpoch &&
            result.error != ErrorCode::kInvalidProducerIdMapping &&
            result.error != ErrorCode::kInvalidTxnState)
            context_.fail("batch-rejected", "a batch of '{}' got {}", who_.name,
                          wire::error_name(result.error));
        has_stopped_ = true;
        context_.count(was_fenced ? "zombies fenced" : "producers fenced");
    }
    if (--unacknowledged_ > 0) return;
    think(context_.one_in(2) ? &TransactionalProducer::add_offsets : &TransactionalProducer::end);
}

void TransactionalProducer::add_offsets() {
    wire::TxnOffsetCommitTopic topic{checker_.topic(), {}, cluster_.topic_id(checker_.topic())};
    for (std::int32_t index = 0; index < TransactionChecker::kOffsetPartitions; ++index)
        topic.partitions.push_back({index, static_cast<std::int64_t>(transaction_->number)});
    const auto commit = [this, topic] {
        send(
            wire::TxnOffsetCommitRequest{
                who_.name, who_.name, who_.producer, who_.epoch, -1, "", {}, {topic}},
            protocol_versions(), [this](const auto&) {
                checker_.on_offsets_added(transaction_);
                think(&TransactionalProducer::end);
            });
    };
    if (uses_version_2_) return commit();
    send(wire::AddOffsetsToTxnRequest{who_.name, who_.producer, who_.epoch, who_.name}, {},
         [commit](const auto&) { commit(); });
}

void TransactionalProducer::end() {
    const auto on_ended = [this](const wire::EndTxnResponse& response) {
        if (uses_version_2_) {
            context_.count("epochs bumped by EndTxn");
            adopt({who_.name, response.producer_id, response.producer_epoch});
        }
        if (will_commit_) transaction_->is_committed = true;
        context_.count(will_commit_ ? "transactions committed" : "transactions aborted");
        checker_.check_offsets();
        think(&TransactionalProducer::begin);
    };
    send(wire::EndTxnRequest{who_.name, who_.producer, who_.epoch, will_commit_},
         protocol_versions(), on_ended, will_commit_);
}

}  // namespace walrus::broker_sim
