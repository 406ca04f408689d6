// Redis Streams through hiredis.  A topic is a stream on the first node.  The entry with the id 0-N
// has the offset N.
#include <fmt/format.h>
#include <hiredis/hiredis.h>
#include <sys/socket.h>

#include <cerrno>
#include <condition_variable>
#include <deque>
#include <thread>

#include "compare/command/batch_completion.h"
#include "compare/command/native/native_clients.h"
#include "walrus/base/text.h"

namespace walrus::compare {
namespace {

using RedisReply = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

// One thread may send while another one receives.
class RedisConnection {
public:
    static Result<RedisConnection> open(const NativeTarget& target) {
        const std::string& address = target.addresses.front();
        const std::size_t colon = address.rfind(':');
        const timeval timeout{.tv_sec = static_cast<time_t>(target.timeout_ms / 1000 + 1),
                              .tv_usec = 0};
        RedisConnection connection(redisConnectWithTimeout(
            address.substr(0, colon).c_str(),
            static_cast<int>(leading_number(address.substr(colon + 1))), timeout));
        redisContext* context = connection.context_.get();
        if (context == nullptr || context->err != 0 || redisSetTimeout(context, timeout) != 0) {
            return Error{Errc::kIo, fmt::format("cannot connect to Redis at {}: {}", address,
                                                context == nullptr ? "" : context->errstr)};
        }
        return connection;
    }

    // Adds a command to those that flush() sends.
    void add(std::initializer_list<std::string_view> words) {
        fmt::format_to(std::back_inserter(unsent_), "*{}\r\n", words.size());
        for (const std::string_view word : words) {
            fmt::format_to(std::back_inserter(unsent_), "${}\r\n", word.size());
            unsent_.append(word).append("\r\n");
        }
    }

    // Writes to the socket directly, because the hiredis context belongs to the receiving thread.
    // After a failure, receive() fails too.
    void flush() {
        for (std::string_view rest = unsent_; !rest.empty();) {
            const ssize_t sent = ::send(context_->fd, rest.data(), rest.size(), MSG_NOSIGNAL);
            if (sent < 0 && errno == EINTR) continue;
            if (sent < 0) shut_down();
            rest.remove_prefix(sent < 0 ? rest.size() : static_cast<std::size_t>(sent));
        }
        unsent_.clear();
    }

    // Fails with kFenced if Redis replied with an error, and with kIo if the connection is broken.
    Result<RedisReply> receive() {
        void* raw = nullptr;
        if (redisGetReply(context_.get(), &raw) != REDIS_OK) {
            return Error{Errc::kIo, fmt::format("no reply from Redis: {}", context_->errstr)};
        }
        RedisReply reply(static_cast<redisReply*>(raw), freeReplyObject);
        if (reply->type == REDIS_REPLY_ERROR) return Error{Errc::kFenced, reply->str};
        return reply;
    }

    Result<RedisReply> call(std::initializer_list<std::string_view> words) {
        add(words);
        flush();
        return receive();
    }

    void shut_down() { ::shutdown(context_->fd, SHUT_RDWR); }

private:
    explicit RedisConnection(redisContext* context) : context_(context, redisFree) {}

    std::unique_ptr<redisContext, decltype(&redisFree)> context_;
    std::string unsent_;
};

std::uint64_t offset_of_id(const redisReply& id) {
    const std::string_view text(id.str, id.len);
    return leading_number(text.substr(text.find('-') + 1));
}

// Pipelines XADD commands on one connection.  A writer uses either append() or append_async().
class RedisProducer final : public harness::Producer {
public:
    RedisProducer(RedisConnection connection, std::vector<std::string> topics)
        : connection_(std::move(connection)), topics_(std::move(topics)) {}
    ~RedisProducer() override {
        connection_.shut_down();
        std::unique_lock lock(mutex_);
        is_broken_ = true;
        changed_.notify_all();
        lock.unlock();
        if (receiver_.joinable()) receiver_.join();
    }

    Status append(std::uint32_t topic, std::span<const Bytes> records) override {
        if (receiver_.joinable()) return append_and_wait(*this, topic, records);
        send(topic, records);
        Status outcome;
        for (std::size_t i = 0; i < records.size(); ++i) {
            const auto reply = connection_.receive();
            if (!reply) outcome = Error{Errc::kIo, reply.error().message};
        }
        return outcome;
    }

    Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                        harness::Completion& completion) override {
        std::unique_lock lock(mutex_);
        if (is_broken_) return Error{Errc::kPoisoned, "the connection to Redis is broken"};
        if (!receiver_.joinable()) receiver_ = std::thread([this] { receive_replies(); });
        waiting_.emplace_back(completion, records.size());
        sizes_.push_back(records.size());
        changed_.notify_all();
        lock.unlock();
        send(topic, records);
        return {};
    }

    Status drain() override {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [&] { return waiting_.empty(); });
        return {};
    }

private:
    void send(std::uint32_t topic, std::span<const Bytes> records) {
        for (const Bytes record : records) {
            connection_.add({"XADD",
                             topics_[topic],
                             "0-*",
                             "v",
                             {reinterpret_cast<const char*>(record.data()), record.size()}});
        }
        connection_.flush();
    }

    // Completes the appends in order, until the connection is broken and none is left.
    void receive_replies() {
        std::unique_lock lock(mutex_);
        for (;;) {
            changed_.wait(lock, [&] { return is_broken_ || !waiting_.empty(); });
            if (waiting_.empty()) return;
            BatchCompletion& batch = waiting_.front();
            const std::size_t size = sizes_.front();
            lock.unlock();
            bool has_broken = false;
            for (std::size_t i = 0; i < size; ++i) {
                const auto reply = connection_.receive();
                has_broken = has_broken || (!reply && reply.error().code == Errc::kIo);
                batch.record_done(reply ? Status() : reply.error(),
                                  reply ? std::optional(offset_of_id(**reply)) : std::nullopt);
            }
            lock.lock();
            is_broken_ = is_broken_ || has_broken;
            waiting_.pop_front();
            sizes_.pop_front();
            if (waiting_.empty()) changed_.notify_all();
        }
    }

    RedisConnection connection_;
    const std::vector<std::string> topics_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<BatchCompletion> waiting_;
    std::deque<std::size_t> sizes_;  // The number of records of each waiting append.
    bool is_broken_ = false;
    std::thread receiver_;
};

class RedisSource final : public TopicSource {
public:
    RedisSource(NativeTarget target, std::string topic)
        : target_(std::move(target)), topic_(std::move(topic)) {}

    Result<std::uint64_t> read(std::uint64_t offset, const RecordVisitor& visit) override {
        if (!connection_) {
            auto opened = RedisConnection::open(target_);
            if (!opened) return std::move(opened).error();
            connection_.emplace(std::move(*opened));
        }
        const auto reply = connection_->call(
            {"XRANGE", topic_, fmt::format("0-{}", offset), "+", "COUNT", "1000"});
        if (!reply) {
            connection_.reset();
            return reply.error();
        }
        // Each entry is [id, [field, value]].
        for (const redisReply* entry : std::span((*reply)->element, (*reply)->elements)) {
            const redisReply& value = *entry->element[1]->element[1];
            visit(offset_of_id(*entry->element[0]),
                  as_bytes(std::string_view(value.str, value.len)));
        }
        return (*reply)->elements;
    }

private:
    const NativeTarget target_;
    const std::string topic_;
    std::optional<RedisConnection> connection_;
};

class RedisClient final : public SystemClient {
public:
    explicit RedisClient(NativeTarget target) : target_(std::move(target)) {}

    // The first XADD creates a stream, so this only checks that Redis serves requests.
    Status create_topic(const std::string& topic) override { return call({"XLEN", topic}); }
    Status delete_topic(const std::string& topic) override { return call({"DEL", topic}); }
    Result<std::string> leader(const std::string&) override { return std::string("n1"); }

    Result<std::unique_ptr<harness::Producer>> producer(const std::vector<std::string>& topics,
                                                        const std::string&) override {
        auto connection = RedisConnection::open(target_);
        if (!connection) return std::move(connection).error();
        return std::unique_ptr<harness::Producer>(
            std::make_unique<RedisProducer>(std::move(*connection), topics));
    }
    Result<std::unique_ptr<TopicSource>> source(const std::string& topic,
                                                std::optional<std::uint32_t>) override {
        return std::unique_ptr<TopicSource>(std::make_unique<RedisSource>(target_, topic));
    }

    Status check() const override { return {}; }
    harness::ClientBottleneck bottleneck() const override { return {}; }

private:
    Status call(std::initializer_list<std::string_view> words) {
        auto connection = RedisConnection::open(target_);
        if (!connection) return std::move(connection).error();
        const auto reply = connection->call(words);
        return reply ? Status() : reply.error();
    }

    const NativeTarget target_;
};

}  // namespace

std::string redis_library() {
    return fmt::format("hiredis {}.{}.{}", HIREDIS_MAJOR, HIREDIS_MINOR, HIREDIS_PATCH);
}

std::unique_ptr<SystemClient> make_redis_client(NativeTarget target) {
    return std::make_unique<RedisClient>(std::move(target));
}

}  // namespace walrus::compare
