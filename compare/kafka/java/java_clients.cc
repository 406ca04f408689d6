#include "compare/kafka/java/java_clients.h"

#include <fmt/format.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <unordered_map>
#include <utility>

#include "compare/kafka/java/host_link.h"

namespace walrus::compare {
namespace {

Result<HostLink> open_java_client(char type, const std::string& socket,
                                  const harness::Settings& properties,
                                  const harness::TopicSet& topics, harness::TopicRange range) {
    auto link = HostLink::connect(socket);
    if (!link) return link;
    HostFrame request;
    request.type(type).int32(properties.size());
    for (const auto& [name, value] : properties) request.text(name).text(value);
    request.int32(range.end - range.begin);
    for (std::uint32_t topic = range.begin; topic < range.end; ++topic) {
        request.text(topics.names[topic]);
    }
    WALRUS_RETURN_IF_ERROR(link->send(request));
    if (const auto response = link->receive(); !response) return response.error();
    return link;
}

class JavaProducer final : public harness::Producer {
public:
    JavaProducer(HostLink link, std::uint32_t first_topic, std::uint32_t partitions)
        : link_(std::move(link)),
          first_topic_(first_topic),
          partitions_(partitions),
          receiver_([this] { fail_pending(receive_reports()); }) {}

    ~JavaProducer() override {
        link_.disconnect();
        receiver_.join();
    }

    Status append(std::uint32_t /*topic*/, std::span<const Bytes> /*records*/) override {
        return Error{Errc::kUnsupported, "the Java client sends only single records"};
    }
    Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                        harness::Completion& /*completion*/) override {
        return append(topic, records);
    }

    Status send(const harness::OutgoingRecord& record, harness::Completion& completion) override {
        const std::lock_guard lock(mutex_);
        WALRUS_RETURN_IF_ERROR(Status(failure_));
        if (queued_.size() >= kMaxQueuedBytes)
            return Error{Errc::kResourceExhausted, "the client's buffer is full"};
        const std::uint32_t topic = record.partition / partitions_;
        queued_.type('S').int64(next_id_).int32(topic - first_topic_);
        queued_.int32(record.uses_partitioner ? UINT32_MAX : record.partition % partitions_);
        queued_.int64(static_cast<std::uint64_t>(record.timestamp_ms));
        queued_.text(as_text(record.key)).text(as_text(record.value)).text(as_text(record.stamp));
        pending_.emplace(next_id_++, Pending{&completion, topic});
        transmit();
        return {};
    }

    Status drain() override {
        constexpr std::chrono::seconds kDrainTimeout{60};
        std::unique_lock lock(mutex_);
        if (finished_.wait_for(lock, kDrainTimeout, [&] { return pending_.empty(); })) return {};
        pending_.clear();
        return Error{Errc::kTimeout,
                     "timed out waiting for the Java producer's outstanding records"};
    }

    void abandon() override { link_.disconnect(); }

    Status begin_transaction() override {
        const std::lock_guard lock(mutex_);
        queued_.type('B');
        return failure_;
    }

    Status send_offsets(const harness::PartitionOffsets& offsets,
                        std::string_view group_metadata) override {
        const std::lock_guard lock(mutex_);
        queued_.type('O').text(group_metadata).int32(offsets.size());
        for (const auto& [number, offset] : offsets) {
            queued_.int32(number / partitions_ - first_topic_).int32(number % partitions_);
            queued_.int64(static_cast<std::uint64_t>(offset));
        }
        transmit();
        return failure_;
    }

    Status end_transaction(bool commits) override {
        std::unique_lock lock(mutex_);
        queued_.type(commits ? 'T' : 'X');
        transmit();
        finished_.wait(lock, [&] { return outcome_ || !failure_; });
        return outcome_ ? *std::exchange(outcome_, std::nullopt) : failure_;
    }

private:
    static constexpr std::size_t kMaxQueuedBytes = 1 << 20;

    struct Pending {
        harness::Completion* completion = nullptr;
        std::uint32_t topic = 0;
    };

    // Sends the queued records if the host is waiting for them.  The caller holds the mutex.
    void transmit() {
        if (!host_is_waiting_ || queued_.size() == 0) return;
        host_is_waiting_ = false;
        if (!link_.send(queued_)) link_.disconnect();
    }

    // Handles the host's messages until the connection ends, and returns why it ended.
    Error receive_reports() {
        for (;;) {
            auto fields = link_.receive();
            if (!fields) return std::move(fields).error();
            while (const char type = fields->type()) handle(type, *fields);
        }
    }

    void handle(char type, HostFields& fields) {
        const std::lock_guard lock(mutex_);
        if (type == 'N') {
            host_is_waiting_ = true;
            return transmit();
        }
        if (type == 'T') {
            const std::string_view reason = fields.text();
            outcome_ = reason.empty() ? Status()
                                      : Error{Errc::kTimeout, fmt::format("commit: {}", reason)};
            return finished_.notify_one();
        }
        const auto record = pending_.extract(static_cast<std::uint64_t>(fields.int64()));
        if (record.empty()) return link_.disconnect();
        if (pending_.empty()) finished_.notify_one();
        const auto [completion, topic] = record.mapped();
        if (type != 'D') {
            return completion->done(Error{type == 'F' ? Errc::kClosed : Errc::kTimeout,
                                          fmt::format("produce: {}", fields.text())});
        }
        const std::uint32_t partition = fields.int32();
        const std::int64_t offset = fields.int64();
        // An existing topic can gain partitions during the run.
        if (partition < partitions_ && offset >= 0) {
            completion->placed_in(topic * partitions_ + partition);
            completion->placed_at(static_cast<std::uint64_t>(offset));
        }
        completion->done({});
    }

    // Rejects all further records, and reports an unknown outcome for those in flight.
    void fail_pending(const Error& cause) {
        const std::lock_guard lock(mutex_);
        failure_ = Error{Errc::kPoisoned, cause.message};
        for (const auto& [id, record] : std::exchange(pending_, {}))
            record.completion->done(Error{Errc::kTimeout, cause.message});
        finished_.notify_one();
    }

    HostLink link_;
    const std::uint32_t first_topic_;
    const std::uint32_t partitions_;

    std::mutex mutex_;  // Guards the next six members, and sending on link_.
    HostFrame queued_;
    bool host_is_waiting_ = true;
    std::uint64_t next_id_ = 0;
    std::unordered_map<std::uint64_t, Pending> pending_;
    Status failure_;
    std::optional<Status> outcome_;     // Of the transaction that is ending.
    std::condition_variable finished_;  // A transaction has ended, or no record is in flight.

    std::thread receiver_;
};

class JavaConsumer final : public harness::GroupConsumer {
public:
    JavaConsumer(HostLink link, std::uint32_t first_topic, std::uint32_t partitions,
                 harness::ConsumerListener& listener)
        : link_(std::move(link)),
          first_topic_(first_topic),
          partitions_(partitions),
          listener_(listener) {}

    ~JavaConsumer() override {
        constexpr int kCloseTimeoutMs = 3'000;
        listener_.revoked();
        if (!link_.close_client(kCloseTimeoutMs)) return;
        auto fields = link_.receive();
        while (fields && fields->type() == 'O') report_commit(*fields);
    }

    Status poll(std::uint32_t timeout_ms) override {
        HostFrame request;
        WALRUS_RETURN_IF_ERROR(
            link_.send(request.type('L').int32(timeout_ms).int32(is_paused_ ? 1 : 0)));
        auto fields = link_.receive();
        if (!fields) return std::move(fields).error();
        while (const char type = fields->type()) {
            if (type == 'R') report_record(*fields);
            if (type == 'A') report_assignment(*fields);
            if (type == 'O') report_commit(*fields);
            if (type == 'M') listener_.joined(fields->text());
            if (type == 'V') listener_.revoked();
        }
        return {};
    }

    Status set_paused(bool paused) override {
        is_paused_ = paused;
        return {};
    }

private:
    // Returns the partition's number, or nothing if the partition was added during the run.
    std::optional<std::uint32_t> read_partition(HostFields& fields) const {
        const std::uint32_t topic = first_topic_ + fields.int32();
        const std::uint32_t partition = fields.int32();
        if (partition >= partitions_) return std::nullopt;
        return topic * partitions_ + partition;
    }

    void report_record(HostFields& fields) {
        const auto partition = read_partition(fields);
        harness::IncomingRecord record{.partition = partition.value_or(0)};
        record.offset = fields.int64();
        record.omitted_bytes = fields.int32();
        record.stamp = as_bytes(fields.text());
        if (listener_.needs_details()) {
            record.value = as_bytes(fields.text());
            record.key = as_bytes(fields.text());
            record.timestamp_type = fields.int32() == 0 ? harness::TimestampType::kCreateTime
                                                        : harness::TimestampType::kLogAppendTime;
            record.timestamp_ms = fields.int64();
        }
        if (partition) listener_.received(record);
    }

    void report_commit(HostFields& fields) {
        const auto partition = read_partition(fields);
        const std::int64_t offset = fields.int64();
        if (partition) listener_.committed(*partition, offset);
    }

    void report_assignment(HostFields& fields) {
        std::vector<std::uint32_t> numbers;
        for (std::uint32_t left = fields.int32(); left > 0; --left) {
            if (const auto number = read_partition(fields)) numbers.push_back(*number);
        }
        listener_.assigned(numbers);
    }

    HostLink link_;
    const std::uint32_t first_topic_;
    const std::uint32_t partitions_;
    harness::ConsumerListener& listener_;
    bool is_paused_ = false;
};

}  // namespace

Result<std::unique_ptr<harness::Producer>> make_java_producer(const std::string& socket,
                                                              const harness::Settings& properties,
                                                              const harness::TopicSet& topics,
                                                              harness::TopicRange range) {
    auto link = open_java_client('P', socket, properties, topics, range);
    if (!link) return std::move(link).error();
    return std::unique_ptr<harness::Producer>(
        std::make_unique<JavaProducer>(std::move(*link), range.begin, topics.partitions));
}

Result<std::unique_ptr<harness::GroupConsumer>> make_java_consumer(
    const std::string& socket, const harness::Settings& properties, const harness::TopicSet& topics,
    harness::TopicRange range, harness::ConsumerListener& listener) {
    const char type = listener.commits_in_transactions() ? 'W'
                      : listener.needs_details()         ? 'G'
                                                         : 'C';
    auto link = open_java_client(type, socket, properties, topics, range);
    if (!link) return std::move(link).error();
    return std::unique_ptr<harness::GroupConsumer>(
        std::make_unique<JavaConsumer>(std::move(*link), range.begin, topics.partitions, listener));
}

}  // namespace walrus::compare
