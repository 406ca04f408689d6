#include "compare/kafka/kafka_producer.h"

#include <atomic>
#include <thread>
#include <tuple>
#include <utility>

#include "compare/kafka/properties/tls_settings.h"
#include "compare/kafka/rdkafka_handle.h"
#include "compare/kafka/streams/topic_handles.h"
#include "compare/kafka/wait_until.h"

namespace walrus::compare {
namespace {

constexpr int kPollMs = 100;
// Longer than message.timeout.ms: every record has an outcome by then.
constexpr int kDrainMs = 60'000;
constexpr int kFailedDrainMs = 100;
constexpr int kAbandonMs = 1'000;
constexpr int kTransactionMs = 20'000;
constexpr int kMetadataMs = 60'000;
constexpr std::uint64_t kProducerIdTimeoutNs = 60'000'000'000;
constexpr std::int16_t kInitProducerIdKey = 22;
constexpr const char* kInterceptorName = "walrus-harness";
// Below queue.buffering.max.messages (kafka_options.cc).
constexpr std::size_t kMostQueued = 1'900'000;

// One append of the harness; its records carry its address.  Whoever takes the last one away ends
// it: the thread that takes delivery reports, or the one that could not hand a record over.
struct Append {
    std::atomic<std::size_t> remaining{0};
    harness::Completion* completion = nullptr;  // Null: somebody waits, and owns this.
    bool single = false;                        // Of one record.
    std::atomic<rd_kafka_resp_err_t> refused{RD_KAFKA_RESP_ERR_NO_ERROR};  // Not handed over.
    // Only the thread that takes delivery reports writes these.
    std::size_t delivered = 0;
    Status failure;            // The first one.
    std::int64_t offset = -1;  // Of the last delivered record, where the server told it.
    std::optional<std::uint32_t> partition;  // The number of that record's partition.

    Status outcome() const {
        Status status = failure;
        const rd_kafka_resp_err_t code = refused.load();
        if (status && code != RD_KAFKA_RESP_ERR_NO_ERROR) status = refusal(code);
        if (status || delivered == 0) return status;
        // A part of it is stored: that it failed as a whole would be a lie.
        return Error{Errc::kTimeout, "stored in part: " + status.error().message};
    }

    static Error refusal(rd_kafka_resp_err_t code) {
        Error error = rd_error(code, "produce");
        error.code = Errc::kClosed;
        if (code == RD_KAFKA_RESP_ERR__STATE) error.code = Errc::kTimeout;
        if (code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
            error = {Errc::kTooLarge,
                     error.message + "; increase the client property message.max.bytes"};
        // After a fatal error a producer of librdkafka refuses everything.
        if (code == RD_KAFKA_RESP_ERR__FATAL) error.code = Errc::kPoisoned;
        return error;
    }
};

class KafkaProducer final : public harness::Producer {
public:
    explicit KafkaProducer(std::uint32_t partitions) : partitions_(partitions) {}

    ~KafkaProducer() override {
        abandoned_ = true;  // Nobody waits for completions any more.
        if (handle_ != nullptr && rd_kafka_outq_len(handle_.get()) > 0) {
            abandon();
            rd_kafka_flush(handle_.get(), kAbandonMs);
        }
        stopping_ = true;
        if (!poller_.joinable()) return;
        rd_kafka_queue_yield(RdQueue(rd_kafka_queue_get_main(handle_.get())).get());
        poller_.join();
    }

    Status open(const harness::Settings& properties, const harness::TopicSet& topics,
                std::optional<harness::TopicRange> awaited) {
        client::RdConf conf(rd_kafka_conf_new());
        rd_kafka_conf_set_dr_msg_cb(conf.get(), &KafkaProducer::on_delivery);
        rd_kafka_conf_set_opaque(conf.get(), this);
        rd_kafka_conf_interceptor_add_on_new(conf.get(), kInterceptorName, &KafkaProducer::on_new,
                                             this);
        auto handle = new_kafka_client(RD_KAFKA_PRODUCER, std::move(conf), properties);
        if (!handle) return std::move(handle).error();
        handle_ = std::move(*handle);
        topics_.emplace(*handle_, topics, awaited.value_or(topics.all()));
        if (awaited) {
            transaction_ms_ = kMetadataMs;
            const auto code = request_metadata(*handle_, false, kMetadataMs);
            if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return rd_error(code, "request topic metadata");
        }
        is_transactional_ = properties.contains("transactional.id");
        if (!is_transactional_) return {};
        return status_of(rd_kafka_init_transactions(handle_.get(), transaction_ms_),
                         "initialise transactions");
    }

    // An idempotent producer sends nothing until it has a producer id.  If librdkafka has no
    // connection when it first wants one, it asks half a second later, which is longer than a short
    // warm-up.  That is the usual case in versions that close their bootstrap connection.
    Status wait_until_ready() override {
        constexpr const char* kIdempotence = "enable.idempotence";
        if (live_properties(*handle_, {{kIdempotence, ""}})[kIdempotence] != "true") return {};
        if (wait_until(kProducerIdTimeoutNs, [this] { return has_id_response_.load(); })) return {};
        return Error{Errc::kTimeout,
                     "no broker responded to InitProducerId within a minute; if the brokers do not "
                     "support idempotent producers, set the client property "
                     "enable.idempotence=false"};
    }

    Status begin_transaction() override {
        return status_of(rd_kafka_begin_transaction(handle_.get()), "begin a transaction");
    }

    Status send_offsets(const harness::PartitionOffsets& offsets,
                        std::string_view group_metadata) override {
        const client::RdPartitions list(rd_kafka_topic_partition_list_new(1));
        for (const auto& [number, offset] : offsets) {
            const char* topic = rd_kafka_topic_name(topics_->handle(number / partitions_));
            const auto partition = static_cast<std::int32_t>(number % partitions_);
            rd_kafka_topic_partition_list_add(list.get(), topic, partition)->offset = offset;
        }
        rd_kafka_consumer_group_metadata_t* group = nullptr;
        WALRUS_RETURN_IF_ERROR(status_of(rd_kafka_consumer_group_metadata_read(
                                             &group, group_metadata.data(), group_metadata.size()),
                                         "decode the metadata of a consumer group"));
        rd_kafka_error_t* error =
            rd_kafka_send_offsets_to_transaction(handle_.get(), list.get(), group, transaction_ms_);
        rd_kafka_consumer_group_metadata_destroy(group);
        return status_of(error, "add offsets to a transaction");
    }

    Status end_transaction(bool commits) override {
        const auto abort = [this] {
            return status_of(rd_kafka_abort_transaction(handle_.get(), transaction_ms_),
                             "abort a transaction");
        };
        if (!commits) return abort();
        rd_kafka_error_t* error = rd_kafka_commit_transaction(handle_.get(), transaction_ms_);
        const bool is_abortable = error != nullptr && rd_kafka_error_txn_requires_abort(error) != 0;
        Status committed = status_of(error, "commit a transaction");
        if (is_abortable && abort()) return Error{Errc::kTimeout, committed.error().message};
        return committed;
    }

    Status append(std::uint32_t topic, std::span<const Bytes> records) override {
        Append append;
        hand_over(topic, records, append);
        for (std::uint32_t seen = finished_appends_; append.remaining > 0;
             seen = finished_appends_) {
            // If the polling thread took the report, a poll here would last until its timeout.
            if (poller_.joinable()) {
                finished_appends_.wait(seen);
            } else {
                rd_kafka_poll(handle_.get(), kPollMs);
            }
        }
        return append.outcome();
    }

    Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                        harness::Completion& completion) override {
        start_poller();
        auto append = std::make_unique<Append>();
        append->completion = &completion;
        append->single = records.size() == 1;
        hand_over(topic, records, *append.release());  // take_away() ends it.
        return {};
    }

    Status send(const harness::OutgoingRecord& record, harness::Completion& completion) override {
        start_poller();
        auto append = std::make_unique<Append>();
        append->remaining = 1;
        append->completion = &completion;
        append->single = true;
        const rd_kafka_resp_err_t code = produce(record, *append);
        if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
            if (!poller_.joinable()) rd_kafka_poll(handle_.get(), 0);
            return Error{Errc::kResourceExhausted, "the client's buffer is full"};
        }
        if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return Append::refusal(code);
        std::ignore = append.release();  // take_away() ends it.
        return {};
    }

    void abandon() override {
        rd_kafka_purge(handle_.get(), RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    }

    Status drain() override {
        // After a fatal error, librdkafka may never report the records that were in flight.  A long
        // wait for them would count as an outage of the brokers.
        const bool has_failed =
            rd_kafka_fatal_error(handle_.get(), nullptr, 0) != RD_KAFKA_RESP_ERR_NO_ERROR;
        const rd_kafka_resp_err_t code =
            rd_kafka_flush(handle_.get(), has_failed ? kFailedDrainMs : kDrainMs);
        if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return {};
        abandoned_ = true;
        return rd_error(code, "wait for outstanding records");
    }

private:
    static Status status_of(rd_kafka_error_t* error, const std::string& operation) {
        const client::RdError owned(error);
        if (error == nullptr) return {};
        return Error{Errc::kPoisoned, operation + ": " + rd_kafka_error_string(error)};
    }

    // A commit serves the delivery reports itself.  If another thread took them, the commit would
    // notice that only at its next poll, up to 10 ms later.
    void start_poller() {
        if (poller_.joinable() || is_transactional_) return;
        poller_ = std::thread([this] {
            while (!stopping_) rd_kafka_poll(handle_.get(), kPollMs);
        });
    }

    rd_kafka_resp_err_t produce(const harness::OutgoingRecord& record, Append& append) {
        const std::int32_t partition =
            record.uses_partitioner ? RD_KAFKA_PARTITION_UA
                                    : static_cast<std::int32_t>(record.partition % partitions_);
        // Without a stamp, the list of arguments ends before the header.
        return rd_kafka_producev(
            handle_.get(), RD_KAFKA_VTYPE_RKT, topics_->handle(record.partition / partitions_),
            RD_KAFKA_VTYPE_PARTITION, partition, RD_KAFKA_VTYPE_MSGFLAGS, RD_KAFKA_MSG_F_COPY,
            RD_KAFKA_VTYPE_VALUE, record.value.data(), record.value.size(), RD_KAFKA_VTYPE_KEY,
            record.key.empty() ? nullptr : record.key.data(), record.key.size(),
            RD_KAFKA_VTYPE_OPAQUE, &append, RD_KAFKA_VTYPE_TIMESTAMP, record.timestamp_ms,
            record.stamp.empty() ? RD_KAFKA_VTYPE_END : RD_KAFKA_VTYPE_HEADER, kStampHeader,
            record.stamp.data(), static_cast<ssize_t>(record.stamp.size()), RD_KAFKA_VTYPE_END);
    }

    // Hands the records over, in order.  Afterwards `append` may be gone.
    void hand_over(std::uint32_t topic, std::span<const Bytes> records, Append& append) {
        append.remaining.store(records.size(), std::memory_order_relaxed);
        // Checked first: a record that found no room must not be overtaken by its successors.
        while (static_cast<std::size_t>(rd_kafka_outq_len(handle_.get())) + records.size() >
               kMostQueued) {
            make_room();
        }
        const std::size_t refused =
            send_batch(topics_->handle(topic / partitions_),
                       static_cast<std::int32_t>(topic % partitions_), records, append);
        if (refused > 0) take_away(append, refused);
    }

    // How many were refused.
    std::size_t send_batch(rd_kafka_topic_t* to, std::int32_t partition,
                           std::span<const Bytes> records, Append& append) {
        messages_.assign(records.size(), {});
        for (std::size_t i = 0; i < records.size(); ++i) {
            messages_[i].payload = const_cast<std::byte*>(records[i].data());
            messages_[i].len = records[i].size();
            messages_[i]._private = &append;
        }
        const auto accepted = static_cast<std::size_t>(
            rd_kafka_produce_batch(to, partition, RD_KAFKA_MSG_F_COPY, messages_.data(),
                                   static_cast<int>(messages_.size())));
        if (accepted == records.size()) return 0;
        for (const rd_kafka_message_t& message : messages_) {
            if (message.err != RD_KAFKA_RESP_ERR_NO_ERROR) append.refused = message.err;
        }
        return records.size() - accepted;
    }

    // `count` records of it have their outcome.
    void take_away(Append& append, std::size_t count) {
        harness::Completion* completion = append.completion;
        if (append.remaining.fetch_sub(count, std::memory_order_acq_rel) > count) return;
        if (completion == nullptr) {
            ++finished_appends_;
            finished_appends_.notify_one();
            return;
        }
        const std::unique_ptr<Append> done(&append);
        if (abandoned_) return;
        const Status outcome = done->outcome();
        if (outcome && done->single && done->partition && done->offset >= 0) {
            completion->placed_in(*done->partition);
            completion->placed_at(static_cast<std::uint64_t>(done->offset));
        }
        completion->done(outcome);
    }

    void make_room() {
        if (poller_.joinable()) {
            std::this_thread::yield();
        } else {
            rd_kafka_poll(handle_.get(), kPollMs);
        }
    }

    static rd_kafka_resp_err_t on_new(rd_kafka_t* handle, const rd_kafka_conf_t*, void* opaque,
                                      char*, std::size_t) {
        return rd_kafka_interceptor_add_on_response_received(handle, kInterceptorName,
                                                             &KafkaProducer::on_response, opaque);
    }

    // librdkafka does not tell whether a producer has its id, but it reports each response.
    static rd_kafka_resp_err_t on_response(rd_kafka_t*, int, const char*, std::int32_t,
                                           std::int16_t api_key, std::int16_t, std::int32_t,
                                           std::size_t, std::int64_t, rd_kafka_resp_err_t error,
                                           void* opaque) {
        if (api_key == kInitProducerIdKey && error == RD_KAFKA_RESP_ERR_NO_ERROR)
            static_cast<KafkaProducer*>(opaque)->has_id_response_ = true;
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    }

    static void on_delivery(rd_kafka_t*, const rd_kafka_message_t* message, void* opaque) {
        Append& append = *static_cast<Append*>(message->_private);
        auto& self = *static_cast<KafkaProducer*>(opaque);
        const Status outcome = delivery_status(*message);
        if (outcome) {
            ++append.delivered;
            append.offset = message->offset;
            if (append.single)
                append.partition = self.topics_->number(message->rkt, message->partition);
        } else if (append.failure) {
            append.failure = outcome;
        }
        self.take_away(append, 1);
    }

    const std::uint32_t partitions_;            // Per topic.
    std::atomic<bool> has_id_response_{false};  // The threads of `handle_` write it until they end.
    RdHandle handle_;
    std::optional<TopicHandles> topics_;
    int transaction_ms_ = kTransactionMs;
    bool is_transactional_ = false;
    std::vector<rd_kafka_message_t> messages_;        // Of one append; kept for its memory.
    std::atomic<std::uint32_t> finished_appends_{0};  // Counts only the calls of append().
    std::thread poller_;
    std::atomic<bool> stopping_{false};
    std::atomic<bool> abandoned_{false};
};

}  // namespace

Result<std::unique_ptr<harness::Producer>> make_kafka_producer(
    const harness::Settings& properties, const harness::TopicSet& topics,
    std::optional<harness::TopicRange> awaited) {
    auto producer = std::make_unique<KafkaProducer>(topics.partitions);
    WALRUS_RETURN_IF_ERROR(producer->open(properties, topics, awaited));
    return std::unique_ptr<harness::Producer>(std::move(producer));
}

}  // namespace walrus::compare
