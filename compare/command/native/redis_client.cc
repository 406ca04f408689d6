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

// Appends a command to `commands`, in the Redis protocol.
void encode_redis_command(std::initializer_list<std::string_view> words, std::string& commands) {
    fmt::format_to(std::back_inserter(commands), "*{}\r\n", words.size());
    for (const std::string_view word : words) {
        fmt::format_to(std::back_inserter(commands), "${}\r\n", word.size());
        commands.append(word).append("\r\n");
    }
}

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

    // Writes to the socket directly, because the hiredis context belongs to the receiving thread.
    // After a failure, receive() fails too.
    void send(std::string_view commands) {
        for (std::string_view rest = commands; !rest.empty();) {
            const ssize_t sent = ::send(context_->fd, rest.data(), rest.size(), MSG_NOSIGNAL);
            if (sent < 0 && errno == EINTR) continue;
            if (sent < 0) shut_down();
            rest.remove_prefix(sent < 0 ? rest.size() : static_cast<std::size_t>(sent));
        }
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
        std::string command;
        encode_redis_command(words, command);
        send(command);
        return receive();
    }

    void shut_down() { ::shutdown(context_->fd, SHUT_RDWR); }

private:
    explicit RedisConnection(redisContext* context) : context_(context, redisFree) {}

    std::unique_ptr<redisContext, decltype(&redisFree)> context_;
};

std::uint64_t offset_of_id(const redisReply& id) {
    const std::string_view text(id.str, id.len);
    return leading_number(text.substr(text.find('-') + 1));
}

// Pipelines XADD commands on one connection.  A writer uses either append() or append_async().
// While appends are in flight, a thread sends all commands that have accumulated in one system
// call.
class RedisProducer final : public harness::Producer {
public:
    RedisProducer(RedisConnection connection, std::vector<std::string> topics)
        : connection_(std::move(connection)), topics_(std::move(topics)) {}
    ~RedisProducer() override {
        connection_.shut_down();
        std::unique_lock lock(mutex_);
        is_broken_ = true;
        changed_.notify_all();
        has_unsent_.notify_one();
        lock.unlock();
        if (sender_.joinable()) sender_.join();
        if (receiver_.joinable()) receiver_.join();
    }

    Status append(std::uint32_t topic, std::span<const Bytes> records) override {
        if (receiver_.joinable()) return append_and_wait(*this, topic, records);
        connection_.send(encode(topic, records));
        Status outcome;
        for (std::size_t i = 0; i < records.size(); ++i) {
            const auto reply = connection_.receive();
            if (!reply) outcome = Error{Errc::kIo, reply.error().message};
        }
        return outcome;
    }

    Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                        harness::Completion& completion) override {
        const std::string_view commands = encode(topic, records);
        std::unique_lock lock(mutex_);
        if (is_broken_) return Error{Errc::kPoisoned, "the connection to Redis is broken"};
        if (!receiver_.joinable()) {
            receiver_ = std::thread([this] { receive_replies(); });
            sender_ = std::thread([this] { send_commands(); });
        }
        // On an idle connection, a hand-off to the sending thread would only add latency.
        const bool is_idle = waiting_.empty();
        if (!is_idle) unsent_.append(commands);
        waiting_.emplace_back(completion, records.size());
        sizes_.push_back(records.size());
        lock.unlock();
        if (is_idle) {
            changed_.notify_all();
            connection_.send(commands);
        } else {
            has_unsent_.notify_one();
        }
        return {};
    }

    Status drain() override {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [&] { return waiting_.empty(); });
        return {};
    }

private:
    // Returns the XADD commands for the records.  They are valid until the next call.
    std::string_view encode(std::uint32_t topic, std::span<const Bytes> records) {
        encoded_.clear();
        for (const Bytes record : records) {
            encode_redis_command({"XADD", topics_[topic], "0-*", "v", as_text(record)}, encoded_);
        }
        return encoded_;
    }

    // Sends the accumulated commands, until the connection is broken.
    void send_commands() {
        for (std::string commands;; commands.clear()) {
            std::unique_lock lock(mutex_);
            has_unsent_.wait(lock, [&] { return is_broken_ || !unsent_.empty(); });
            if (is_broken_) return;
            commands.swap(unsent_);
            lock.unlock();
            connection_.send(commands);
        }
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
    std::string encoded_;  // Only the caller's thread uses it.
    std::mutex mutex_;
    std::string unsent_;
    std::condition_variable has_unsent_;
    std::condition_variable changed_;
    std::deque<BatchCompletion> waiting_;
    std::deque<std::size_t> sizes_;  // The number of records of each waiting append.
    bool is_broken_ = false;
    std::thread sender_;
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
