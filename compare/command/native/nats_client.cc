// NATS JetStream through the NATS C client.  A topic is a stream in file storage, with one subject
// of the same name and a replica on every node.  The offset of a record is its sequence number.
#include <fmt/format.h>
#include <nats/nats.h>

#include <algorithm>
#include <condition_variable>
#include <unordered_map>

#include "compare/command/batch_completion.h"
#include "compare/command/native/native_clients.h"

namespace walrus::compare {
namespace {

constexpr std::uint64_t kNatsReadLimit = 1'000;
constexpr std::int64_t kNatsReconnectWaitMs = 100;

template <class T>
using NatsHandle = std::unique_ptr<T, void (*)(T*)>;

Status nats_status(natsStatus status, std::string_view operation) {
    if (status == NATS_OK) return {};
    return Error{Errc::kIo,
                 fmt::format("NATS cannot {}: {}", operation, natsStatus_GetText(status))};
}

// A connection and its JetStream context.
struct JetStream {
    NatsHandle<natsConnection> connection{nullptr, natsConnection_Destroy};
    NatsHandle<jsCtx> context{nullptr, jsCtx_Destroy};

    static Result<JetStream> open(const NativeTarget& target, jsOptions options) {
        natsOptions* raw_settings = nullptr;
        WALRUS_RETURN_IF_ERROR(nats_status(natsOptions_Create(&raw_settings), "start its client"));
        const NatsHandle<natsOptions> settings(raw_settings, natsOptions_Destroy);
        std::vector<const char*> servers(target.addresses.size());
        std::ranges::transform(target.addresses, servers.begin(), &std::string::c_str);
        natsOptions_SetServers(settings.get(), servers.data(), static_cast<int>(servers.size()));
        natsOptions_SetMaxReconnect(settings.get(), -1);
        natsOptions_SetReconnectWait(settings.get(), kNatsReconnectWaitMs);
        JetStream opened;
        natsConnection* connection = nullptr;
        WALRUS_RETURN_IF_ERROR(
            nats_status(natsConnection_Connect(&connection, settings.get()), "connect"));
        opened.connection.reset(connection);
        options.Wait = static_cast<std::int64_t>(target.timeout_ms);
        jsCtx* context = nullptr;
        WALRUS_RETURN_IF_ERROR(
            nats_status(natsConnection_JetStream(&context, connection, &options), "use JetStream"));
        opened.context.reset(context);
        return opened;
    }

    static Result<JetStream> open(const NativeTarget& target) {
        jsOptions options;
        jsOptions_Init(&options);
        return open(target, options);
    }

    Result<NatsHandle<jsStreamInfo>> stream_info(const std::string& topic) const {
        jsStreamInfo* info = nullptr;
        WALRUS_RETURN_IF_ERROR(
            nats_status(js_GetStreamInfo(&info, context.get(), topic.c_str(), nullptr, nullptr),
                        "describe the stream"));
        return NatsHandle<jsStreamInfo>(info, jsStreamInfo_Destroy);
    }
};

class NatsProducer final : public harness::Producer {
public:
    explicit NatsProducer(std::vector<std::string> topics) : topics_(std::move(topics)) {}
    // The library calls on_ack() for every message, at the latest after the timeout.
    ~NatsProducer() override { wait_for_acks(); }

    Status connect(const NativeTarget& target) {
        jsOptions options;
        jsOptions_Init(&options);
        options.PublishAsync.AckHandler = on_ack;
        options.PublishAsync.AckHandlerClosure = this;
        jsPubOptions_Init(&publish_options_);
        publish_options_.MaxWait = static_cast<std::int64_t>(target.timeout_ms);
        auto opened = JetStream::open(target, options);
        if (!opened) return std::move(opened).error();
        stream_ = std::move(*opened);
        return {};
    }

    // A single record is a request, which the library sends without its usual 1 ms of batching.
    Status append(std::uint32_t topic, std::span<const Bytes> records) override {
        if (records.size() > 1) return append_and_wait(*this, topic, records);
        return nats_status(
            js_Publish(nullptr, stream_.context.get(), topics_[topic].c_str(), records[0].data(),
                       static_cast<int>(records[0].size()), &publish_options_, nullptr),
            "publish");
    }

    Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                        harness::Completion& completion) override {
        const auto batch = std::make_shared<BatchCompletion>(completion, records.size());
        for (const Bytes record : records) {
            natsMsg* message = nullptr;
            natsStatus status = natsMsg_Create(&message, topics_[topic].c_str(), nullptr,
                                               reinterpret_cast<const char*>(record.data()),
                                               static_cast<int>(record.size()));
            {
                const std::lock_guard lock(mutex_);
                waiting_[message] = batch;
                ++unfinished_;
            }
            if (status == NATS_OK) {
                status = js_PublishMsgAsync(stream_.context.get(), &message, &publish_options_);
            }
            if (status != NATS_OK) finish(message, nats_status(status, "publish"), std::nullopt);
        }
        return {};
    }

    Status drain() override {
        wait_for_acks();
        return {};
    }

private:
    static void on_ack(jsCtx*, natsMsg* message, jsPubAck* ack, jsPubAckErr* error, void* closure) {
        auto& producer = *static_cast<NatsProducer*>(closure);
        if (ack != nullptr) return producer.finish(message, {}, ack->Sequence);
        producer.finish(message, nats_status(error->Err, "publish"), std::nullopt);
    }

    // Reports the outcome of a message, and frees it.
    void finish(natsMsg* message, const Status& status, std::optional<std::uint64_t> offset) {
        std::unique_lock lock(mutex_);
        const auto entry = waiting_.extract(message);
        lock.unlock();
        natsMsg_Destroy(message);
        entry.mapped()->record_done(status, offset);
        lock.lock();
        if (--unfinished_ == 0) idle_.notify_all();
    }

    void wait_for_acks() {
        std::unique_lock lock(mutex_);
        idle_.wait(lock, [&] { return unfinished_ == 0; });
    }

    const std::vector<std::string> topics_;
    jsPubOptions publish_options_{};
    std::mutex mutex_;
    std::condition_variable idle_;
    std::unordered_map<natsMsg*, std::shared_ptr<BatchCompletion>> waiting_;
    std::uint64_t unfinished_ = 0;
    JetStream stream_;
};

// Reads through an ordered consumer, and asks the stream where it ends.
class NatsSource final : public TopicSource {
public:
    NatsSource(JetStream stream, std::string topic, std::uint64_t timeout_ms)
        : stream_(std::move(stream)), topic_(std::move(topic)), timeout_ms_(timeout_ms) {}

    Result<std::uint64_t> read(std::uint64_t offset, const RecordVisitor& visit) override {
        offset = std::max<std::uint64_t>(offset, 1);
        if (offset > last_sequence_) {
            const auto info = stream_.stream_info(topic_);
            if (!info) return info.error();
            last_sequence_ = (*info)->State.LastSeq;
        }
        std::uint64_t count = 0;
        for (; offset <= last_sequence_ && count < kNatsReadLimit; ++count) {
            const auto sequence = read_one(offset, visit);
            if (!sequence) {
                subscription_.reset();
                last_sequence_ = 0;
                return count == 0 ? sequence : count;
            }
            offset = *sequence + 1;
        }
        return count;
    }

private:
    // Visits the next message and returns its sequence number.
    Result<std::uint64_t> read_one(std::uint64_t offset, const RecordVisitor& visit) {
        if (subscription_ == nullptr) WALRUS_RETURN_IF_ERROR(subscribe(offset));
        natsMsg* raw = nullptr;
        WALRUS_RETURN_IF_ERROR(
            nats_status(natsSubscription_NextMsg(&raw, subscription_.get(),
                                                 static_cast<std::int64_t>(timeout_ms_)),
                        "read"));
        const NatsHandle<natsMsg> message(raw, natsMsg_Destroy);
        jsMsgMetaData* metadata = nullptr;
        WALRUS_RETURN_IF_ERROR(nats_status(natsMsg_GetMetaData(&metadata, raw), "read"));
        const std::uint64_t sequence = metadata->Sequence.Stream;
        jsMsgMetaData_Destroy(metadata);
        visit(sequence,
              as_bytes(std::string_view(natsMsg_GetData(raw),
                                        static_cast<std::size_t>(natsMsg_GetDataLength(raw)))));
        return sequence;
    }

    Status subscribe(std::uint64_t offset) {
        jsSubOptions options;
        jsSubOptions_Init(&options);
        options.Stream = topic_.c_str();
        options.Ordered = true;
        options.Config.DeliverPolicy = js_DeliverByStartSequence;
        options.Config.OptStartSeq = offset;
        natsSubscription* subscription = nullptr;
        WALRUS_RETURN_IF_ERROR(
            nats_status(js_SubscribeSync(&subscription, stream_.context.get(), topic_.c_str(),
                                         nullptr, &options, nullptr),
                        "subscribe"));
        subscription_.reset(subscription);
        // The consumer's flow control bounds the buffered messages.
        return nats_status(natsSubscription_SetPendingLimits(subscription, -1, -1), "subscribe");
    }

    const JetStream stream_;
    const std::string topic_;
    const std::uint64_t timeout_ms_;
    std::uint64_t last_sequence_ = 0;
    NatsHandle<natsSubscription> subscription_{nullptr, natsSubscription_Destroy};
};

class NatsClient final : public SystemClient {
public:
    explicit NatsClient(NativeTarget target) : target_(std::move(target)) {}

    Status create_topic(const std::string& topic) override {
        const auto stream = JetStream::open(target_);
        if (!stream) return stream.error();
        jsStreamConfig config;
        jsStreamConfig_Init(&config);
        config.Name = topic.c_str();
        config.Storage = js_FileStorage;
        config.Replicas = static_cast<std::int64_t>(target_.addresses.size());
        return nats_status(js_AddStream(nullptr, stream->context.get(), &config, nullptr, nullptr),
                           "create the stream");
    }

    Status delete_topic(const std::string& topic) override {
        const auto stream = JetStream::open(target_);
        if (!stream) return stream.error();
        return nats_status(js_DeleteStream(stream->context.get(), topic.c_str(), nullptr, nullptr),
                           "delete the stream");
    }

    Result<std::string> leader(const std::string& topic) override {
        const auto stream = JetStream::open(target_);
        if (!stream) return stream.error();
        const auto info = stream->stream_info(topic);
        if (!info) return info.error();
        const jsClusterInfo* cluster = (*info)->Cluster;
        if (cluster != nullptr && cluster->Leader != nullptr) return std::string(cluster->Leader);
        return Error{Errc::kIo, "the stream has no leader"};
    }

    Result<std::unique_ptr<harness::Producer>> producer(const std::vector<std::string>& topics,
                                                        const std::string&) override {
        auto producer = std::make_unique<NatsProducer>(topics);
        WALRUS_RETURN_IF_ERROR(producer->connect(target_));
        return std::unique_ptr<harness::Producer>(std::move(producer));
    }

    Result<std::unique_ptr<TopicSource>> source(const std::string& topic,
                                                std::optional<std::uint32_t> node) override {
        NativeTarget target = target_;
        if (node) target.addresses = {target_.addresses[*node]};
        auto stream = JetStream::open(target);
        if (!stream) return std::move(stream).error();
        return std::unique_ptr<TopicSource>(
            std::make_unique<NatsSource>(std::move(*stream), topic, target_.timeout_ms));
    }

    Status check() const override { return {}; }
    harness::ClientBottleneck bottleneck() const override { return {}; }

private:
    const NativeTarget target_;
};

}  // namespace

std::string nats_library() {
    return fmt::format("the NATS C client {}", nats_GetVersion());
}

std::unique_ptr<SystemClient> make_nats_client(NativeTarget target) {
    return std::make_unique<NatsClient>(std::move(target));
}

}  // namespace walrus::compare
