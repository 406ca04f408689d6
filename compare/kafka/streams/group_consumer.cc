#include <chrono>
#include <future>
#include <mutex>
#include <optional>
#include <string_view>
#include <thread>
#include <utility>

#include "compare/kafka/properties/tls_settings.h"
#include "compare/kafka/rdkafka_handle.h"
#include "compare/kafka/streams/stream_clients.h"
#include "compare/kafka/streams/topic_handles.h"

namespace walrus::compare {
namespace {

// librdkafka retries everything else by itself.
bool ends_consumer(rd_kafka_resp_err_t code) {
    switch (code) {
        case RD_KAFKA_RESP_ERR__FATAL:
        case RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET:
        case RD_KAFKA_RESP_ERR__BAD_COMPRESSION:
        case RD_KAFKA_RESP_ERR__BAD_MSG:
        case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
        case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
        case RD_KAFKA_RESP_ERR_GROUP_MAX_SIZE_REACHED:
        case RD_KAFKA_RESP_ERR_INCONSISTENT_GROUP_PROTOCOL:
        case RD_KAFKA_RESP_ERR_INVALID_GROUP_ID:
        case RD_KAFKA_RESP_ERR_INVALID_SESSION_TIMEOUT: return true;
        default: return false;
    }
}

// The receiver of commit outcomes.  The last commit happens on the thread that closes the consumer.
struct CommitListener {
    std::mutex mutex{};
    harness::ConsumerListener* listener = nullptr;
};

class KafkaGroupConsumer final : public harness::GroupConsumer {
public:
    explicit KafkaGroupConsumer(harness::ConsumerListener& listener) : listener_(&listener) {
        if (listener.needs_details()) commits_->listener = &listener;
    }

    ~KafkaGroupConsumer() override {
        if (client_ != nullptr) rd_kafka_consumer_close(client_.get());
    }

    // Tells the listener that the assignment has ended.  It then gets only the outcomes of commits,
    // until it is removed from the returned object.
    std::shared_ptr<CommitListener> release_listener() {
        std::exchange(listener_, nullptr)->revoked();
        return commits_;
    }

    Status open(const harness::Settings& properties, const harness::TopicSet& topics,
                harness::TopicRange range) {
        client::RdConf conf(rd_kafka_conf_new());
        const auto auto_commit = properties.find("enable.auto.commit");
        commits_manually_ = auto_commit != properties.end() && auto_commit->second == "false" &&
                            !listener_->commits_in_transactions();
        rd_kafka_conf_set_opaque(conf.get(), this);
        rd_kafka_conf_set_rebalance_cb(conf.get(), &on_rebalance);
        rd_kafka_conf_set_offset_commit_cb(conf.get(), &on_commit);
        auto client = new_kafka_client(RD_KAFKA_CONSUMER, std::move(conf), properties);
        if (!client) return std::move(client).error();
        client_ = std::move(*client);
        rd_kafka_poll_set_consumer(client_.get());
        topics_.emplace(*client_, topics, range);
        group_ = properties.at("group.id");
        const client::RdPartitions subscription(rd_kafka_topic_partition_list_new(1));
        for (std::uint32_t topic = range.begin; topic < range.end; ++topic) {
            rd_kafka_topic_partition_list_add(subscription.get(), topics.names[topic].c_str(),
                                              RD_KAFKA_PARTITION_UA);
        }
        return checked(rd_kafka_subscribe(client_.get(), subscription.get()), "subscribe");
    }

    Status poll(std::uint32_t timeout_ms) override {
        for (std::uint32_t count = 0; count < kMaxPollRecords; ++count) {
            const client::RdMessage message(rd_kafka_consumer_poll(
                client_.get(), count > 0 ? 0 : static_cast<int>(timeout_ms)));
            if (message == nullptr) break;
            if (ends_consumer(message->err)) {
                return rd_error(message->err, "consumer group " + group_,
                                rd_kafka_message_errstr(message.get()));
            }
            if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) continue;
            has_uncommitted_ = true;
            if (const auto record = topics_->record(*message)) listener_->received(*record);
            // The automatic store must stay off.  While librdkafka closes a consumer, it discards
            // queued records but stores the offsets of the transaction markers after them.
            rd_kafka_offset_store(message->rkt, message->partition, message->offset);
        }
        if (commits_manually_ && has_uncommitted_ && !is_committing_) {
            has_uncommitted_ = false;
            is_committing_ =
                rd_kafka_commit(client_.get(), nullptr, 1) == RD_KAFKA_RESP_ERR_NO_ERROR;
        }
        return {};
    }

    Status set_paused(bool paused) override {
        is_paused_ = paused;
        const client::RdPartitions partitions = assignment();
        if (partitions->cnt == 0) return {};
        if (paused) {
            return checked(rd_kafka_pause_partitions(client_.get(), partitions.get()), "pause");
        }
        WALRUS_RETURN_IF_ERROR(
            checked(rd_kafka_resume_partitions(client_.get(), partitions.get()), "resume"));
        // librdkafka 2.0 notices a resumed partition only when its broker thread next wakes up,
        // which can take a second.  A request to each leader wakes these threads.
        look_up_offsets(*client_, *partitions, RD_KAFKA_OFFSET_END, kWakeUpMs);
        return {};
    }

private:
    static constexpr std::uint32_t kMaxPollRecords = 500;  // The Java client's default.
    static constexpr int kWakeUpMs = 1'000;

    Status checked(rd_kafka_resp_err_t code, const std::string& action) const {
        if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return {};
        return rd_error(code, action + " in consumer group " + group_);
    }

    client::RdPartitions assignment() const {
        rd_kafka_topic_partition_list_t* list = nullptr;
        rd_kafka_assignment(client_.get(), &list);
        return client::RdPartitions(list != nullptr ? list : rd_kafka_topic_partition_list_new(0));
    }

    void rebalance(bool assigns, rd_kafka_topic_partition_list_t* partitions) {
        rd_kafka_t* client = client_.get();
        const char* protocol = rd_kafka_rebalance_protocol(client);
        const bool is_cooperative =
            protocol != nullptr && std::string_view(protocol) == "COOPERATIVE";
        if (!assigns && commits_manually_) rd_kafka_commit(client, nullptr, 0);
        // A pause would outlast the assignment, and apply again if the partition comes back.
        if (!assigns && is_paused_) rd_kafka_resume_partitions(client, partitions);
        if (is_cooperative) {
            const client::RdError ignored(assigns
                                              ? rd_kafka_incremental_assign(client, partitions)
                                              : rd_kafka_incremental_unassign(client, partitions));
        } else {
            rd_kafka_assign(client, assigns ? partitions : nullptr);
        }
        if (listener_ == nullptr) return;
        if (!assigns) return listener_->revoked();
        if (is_paused_) rd_kafka_pause_partitions(client, partitions);
        const client::RdPartitions all = assignment();
        std::vector<std::uint32_t> numbers;
        for (int i = 0; i < all->cnt; ++i) {
            const RdTopic topic(rd_kafka_topic_new(client, all->elems[i].topic, nullptr));
            const auto number = topics_->number(topic.get(), all->elems[i].partition);
            if (number) numbers.push_back(*number);
        }
        if (listener_->commits_in_transactions()) report_group_metadata();
        listener_->assigned(numbers);
    }

    static void on_rebalance(rd_kafka_t*, rd_kafka_resp_err_t event,
                             rd_kafka_topic_partition_list_t* partitions, void* opaque) {
        static_cast<KafkaGroupConsumer*>(opaque)->rebalance(
            event == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS, partitions);
    }

    // A failed commit needs no handling, because the next commit includes its offsets.
    static void on_commit(rd_kafka_t*, rd_kafka_resp_err_t code,
                          rd_kafka_topic_partition_list_t* offsets, void* opaque) {
        auto& consumer = *static_cast<KafkaGroupConsumer*>(opaque);
        consumer.is_committing_ = false;
        if (offsets != nullptr) consumer.report_commit(*offsets, code);
    }

    // The metadata is taken at the assignment.  librdkafka later clears the id and the generation
    // of an evicted member, and the broker would not fence a commit without them.
    void report_group_metadata() {
        rd_kafka_consumer_group_metadata_t* group = rd_kafka_consumer_group_metadata(client_.get());
        if (group == nullptr) return;
        void* bytes = nullptr;
        std::size_t size = 0;
        const client::RdError error(rd_kafka_consumer_group_metadata_write(group, &bytes, &size));
        rd_kafka_consumer_group_metadata_destroy(group);
        if (error != nullptr) return;
        listener_->joined({static_cast<const char*>(bytes), size});
        rd_kafka_mem_free(nullptr, bytes);
    }

    void report_commit(const rd_kafka_topic_partition_list_t& offsets, rd_kafka_resp_err_t code) {
        const std::lock_guard lock(commits_->mutex);
        if (commits_->listener == nullptr) return;
        for (int i = 0; i < offsets.cnt; ++i) {
            const rd_kafka_topic_partition_t& entry = offsets.elems[i];
            if (entry.offset < 0) continue;
            const RdTopic topic(rd_kafka_topic_new(client_.get(), entry.topic, nullptr));
            const auto number = topics_->number(topic.get(), entry.partition);
            if (!number) continue;
            if (code == RD_KAFKA_RESP_ERR_NO_ERROR && entry.err == RD_KAFKA_RESP_ERR_NO_ERROR) {
                commits_->listener->committed(*number, entry.offset);
            } else {
                commits_->listener->commit_failed(*number, entry.offset);
            }
        }
    }

    harness::ConsumerListener* listener_;
    std::shared_ptr<CommitListener> commits_ = std::make_shared<CommitListener>();
    RdHandle client_;
    std::optional<TopicHandles> topics_;
    std::string group_;
    bool commits_manually_ = false;
    bool has_uncommitted_ = false;
    bool is_committing_ = false;
    bool is_paused_ = false;
};

// librdkafka never returns from closing a consumer whose topic was deleted, and takes long while
// the coordinator is down.  This wrapper closes on another thread, and stops waiting for it.
class ConsumerWithCloseTimeout final : public harness::GroupConsumer {
public:
    explicit ConsumerWithCloseTimeout(std::unique_ptr<KafkaGroupConsumer> consumer)
        : consumer_(std::move(consumer)) {}

    ~ConsumerWithCloseTimeout() override {
        constexpr std::chrono::seconds kCloseTimeout{3};
        const auto commits = consumer_->release_listener();
        std::packaged_task<void()> close(
            [consumer = std::move(consumer_)]() mutable { consumer.reset(); });
        const std::future<void> closed = close.get_future();
        std::thread(std::move(close)).detach();
        closed.wait_for(kCloseTimeout);
        const std::lock_guard lock(commits->mutex);
        commits->listener = nullptr;
    }

    Status poll(std::uint32_t timeout_ms) override { return consumer_->poll(timeout_ms); }
    Status set_paused(bool paused) override { return consumer_->set_paused(paused); }

private:
    std::unique_ptr<KafkaGroupConsumer> consumer_;
};

}  // namespace

Result<std::unique_ptr<harness::GroupConsumer>> make_group_consumer(
    const harness::Settings& properties, const harness::TopicSet& topics, harness::TopicRange range,
    harness::ConsumerListener& listener) {
    auto consumer = std::make_unique<KafkaGroupConsumer>(listener);
    WALRUS_RETURN_IF_ERROR(consumer->open(properties, topics, range));
    return std::unique_ptr<harness::GroupConsumer>(
        std::make_unique<ConsumerWithCloseTimeout>(std::move(consumer)));
}

}  // namespace walrus::compare
