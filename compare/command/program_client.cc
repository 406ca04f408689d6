#include "compare/command/program_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <nlohmann/json.hpp>
#include <set>

#include "compare/command/batch_completion.h"
#include "compare/command/client_process.h"
#include "compare/command/client_timings.h"
#include "compare/command/queue_log.h"
#include "harness/driver/process_tree.h"
#include "harness/metrics/paced_clock.h"
#include "harness/metrics/process_cost.h"
#include "walrus/protocol/base64.h"

namespace walrus::compare {
namespace {

using nlohmann::json;

constexpr std::uint64_t kPingIntervalNs = 20'000'000;
constexpr std::uint64_t kFirstReadLimit = 16;
constexpr std::uint64_t kMaxReadLimit = 1'000;
constexpr std::uint64_t kReadTargetBytes = 4 << 20;

// Returns the member `name` of a JSON object, or null.
const json& member(const json& object, const char* name) {
    static const json kNull;
    const auto found = object.find(name);
    return found == object.end() ? kNull : *found;
}

Status status_of(const Result<json>& reply) {
    return reply ? Status() : reply.error();
}

// The state that all processes of one client report to.
struct ClientState {
    mutable std::mutex mutex;
    Status failure;  // The first one.
    ClientTimings timings;
    std::multiset<std::uint64_t> unanswered_pings;  // The times at which they were sent.
};

class ProgramProducer final : public harness::Producer {
public:
    // `queues` has one entry for each topic of a queue, and is empty for a log.
    ProgramProducer(std::unique_ptr<RequestChannel> process, std::vector<std::string> topics,
                    std::vector<QueueLog*> queues, ClientState& state)
        : topics_(std::move(topics)),
          queues_(std::move(queues)),
          state_(state),
          timed_(dynamic_cast<const ClientProcess*>(process.get())),
          process_(*process),
          owned_(std::move(process)) {
        if (timed_ != nullptr) sampled_ = usage();
    }

    Status append(std::uint32_t topic, std::span<const Bytes> records) override {
        return append_and_wait(*this, topic, records);
    }

    Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                        harness::Completion& completion) override {
        if (timed_ != nullptr) ping_if_due();
        const auto batch = std::make_shared<BatchCompletion>(completion, records.size());
        const std::uint64_t sent_ns = clock_.monotonic_ns();
        for (const Bytes& record : records) {
            const std::string_view value(reinterpret_cast<const char*>(record.data()),
                                         record.size());
            Status sent = process_.send({{"op", "append"},
                                         {"topic", topics_[topic]},
                                         {"value", protocol::base64_encode(value)}},
                                        [this, batch, topic, sent_ns](const Result<json>& reply) {
                                            finish(*batch, topic, sent_ns, reply);
                                        });
            if (!sent && &record == records.data()) return sent;
            if (!sent) batch->record_done(sent, std::nullopt);
        }
        return {};
    }

    Status drain() override { return process_.drain(); }
    Status begin_transaction() override { return control("begin"); }
    Status end_transaction(bool commits) override { return control(commits ? "commit" : "abort"); }

private:
    // Sends a request that starts or ends a transaction.  After any error the outcome is unknown.
    Status control(const char* operation) {
        const auto reply = process_.call({{"op", operation}});
        return reply ? Status() : Error{Errc::kIo, reply.error().message};
    }

    // Handles the reply to one record.
    void finish(BatchCompletion& batch, std::uint32_t topic, std::uint64_t sent_ns,
                const Result<json>& reply) {
        if (!reply) return batch.record_done(reply.error(), std::nullopt);
        const json& offset = member(*reply, "offset");
        if (!offset.is_null() && !offset.is_number_unsigned()) {
            const Error error = process_.fail(
                fmt::format("replied to \"append\" with the offset {}, but an offset must be an "
                            "integer of at least 0",
                            harness::output_excerpt(offset.dump())));
            return batch.record_done(Error{Errc::kIo, error.message}, std::nullopt);
        }
        {
            const std::lock_guard lock(state_.mutex);
            ++state_.timings.appends;
            state_.timings.append_ns += clock_.monotonic_ns() - sent_ns;
        }
        if (!queues_.empty()) {
            // A queued record gets its offset when it is received.
            queues_[topic]->note_append();
            return batch.record_done({}, std::nullopt);
        }
        batch.record_done(
            {}, offset.is_null() ? std::nullopt : std::optional(offset.get<std::uint64_t>()));
    }

    // Measures how long a request waits for the client, and samples the client's CPU time.
    void ping_if_due() {
        if (clock_.monotonic_ns() < sampled_.elapsed_ns + kPingIntervalNs) return;
        const ClientTimings before = std::exchange(sampled_, usage());
        {
            const std::lock_guard lock(state_.mutex);
            state_.timings.elapsed_ns += sampled_.elapsed_ns - before.elapsed_ns;
            state_.unanswered_pings.insert(sampled_.elapsed_ns);
            state_.timings.busy_ns += sampled_.busy_ns - before.busy_ns;
            state_.timings.cpu_ns += sampled_.cpu_ns - std::min(before.cpu_ns, sampled_.cpu_ns);
        }
        const auto on_reply = [this, sent_ns = sampled_.elapsed_ns](const Result<json>& reply) {
            const std::lock_guard lock(state_.mutex);
            state_.unanswered_pings.erase(state_.unanswered_pings.find(sent_ns));
            if (!reply) return;
            ++state_.timings.pings;
            state_.timings.ping_ns += clock_.monotonic_ns() - sent_ns;
        };
        const Status sent = process_.send({{"op", "ping"}}, on_reply);
        if (!sent) on_reply(sent.error());
    }

    // Returns the running totals of the process.  `elapsed_ns` is the current time.
    ClientTimings usage() const {
        const auto cost = harness::observe_process_cost(harness::process_tree(timed_->pid()));
        return {.elapsed_ns = clock_.monotonic_ns(),
                .busy_ns = timed_->busy_ns(),
                .cpu_ns = cost ? cost->cpu_ns : sampled_.cpu_ns};
    }

    const std::vector<std::string> topics_;
    const std::vector<QueueLog*> queues_;
    ClientState& state_;
    harness::PacedClock& clock_ = harness::machine_clock();
    ClientTimings sampled_;
    // Null for a library, because the time of its adapter is the system's own.
    const ClientProcess* const timed_;
    RequestChannel& process_;
    // The last member, because its destructor runs the handlers of the remaining requests.
    const std::unique_ptr<RequestChannel> owned_;
};

class ProgramSource final : public TopicSource {
public:
    ProgramSource(std::unique_ptr<RequestChannel> process, std::string topic, bool is_library)
        : process_(std::move(process)), topic_(std::move(topic)), is_library_(is_library) {}

    Result<std::uint64_t> read(std::uint64_t offset, const RecordVisitor& visit) override {
        const auto reply = process_->call(
            {{"op", "read"}, {"topic", topic_}, {"offset", offset}, {"limit", limit_}});
        if (!reply) return reply.error();
        const json& records = member(*reply, "records");
        // Go encodes an empty list as null.
        if (!records.is_array() && !(records.is_null() && reply->contains("records"))) {
            return process_->fail("replied to \"read\" without the list \"records\"");
        }
        std::vector<std::pair<std::uint64_t, std::string>> decoded;
        for (const json& record : records) {
            const json& place = member(record, "offset");
            const json& text = member(record, "value");
            auto value = text.is_string()
                             ? protocol::base64_decode(text.get_ref<const std::string&>())
                             : std::nullopt;
            if (!value || !place.is_number_unsigned()) {
                return bad_record(
                    fmt::format("returned the record {}, but a record must have an integer "
                                "\"offset\" and a \"value\" in Base64",
                                harness::output_excerpt(record.dump())));
            }
            if (place.get<std::uint64_t>() < offset) {
                return bad_record(fmt::format(
                    "returned offset {} where the next offset must be at least {}; \"read\" must "
                    "start at the requested offset and keep the order",
                    place.get<std::uint64_t>(), offset));
            }
            offset = place.get<std::uint64_t>() + 1;
            largest_bytes_ = std::max<std::uint64_t>(largest_bytes_, value->size());
            limit_ = std::clamp<std::uint64_t>(kReadTargetBytes / largest_bytes_, 1, kMaxReadLimit);
            decoded.emplace_back(offset - 1, std::move(*value));
        }
        for (const auto& [place, value] : decoded) visit(place, as_bytes(value));
        return decoded.size();
    }

private:
    // Returns the error for an invalid record.  An adapter passes on what its library returns, and
    // a corrupt store can return keys out of order, so there the read fails and not the client.
    Error bad_record(const std::string& what) {
        return is_library_ ? Error{Errc::kIo, "the library " + what} : process_->fail(what);
    }

    const std::unique_ptr<RequestChannel> process_;
    const std::string topic_;
    const bool is_library_;
    std::uint64_t largest_bytes_ = 1;
    std::uint64_t limit_ = kFirstReadLimit;  // It follows the record size, to keep replies small.
};

class QueueSource final : public TopicSource {
public:
    explicit QueueSource(QueueLog& log) : log_(log) {}

    Result<std::uint64_t> read(std::uint64_t offset, const RecordVisitor& visit) override {
        return log_.read(offset, leaves_backlog_, visit);
    }
    bool leave_backlog() override {
        leaves_backlog_ = true;
        return true;
    }

private:
    QueueLog& log_;
    bool leaves_backlog_ = false;
};

class ProgramClient final : public SystemClient {
public:
    ProgramClient(LaunchPlan plan, const CommandOptions& options,
                  const harness::OpenRequest& request, LibraryLink* library)
        : plan_(std::move(plan)),
          library_(library),
          is_queue_(options.is_queue),
          timeout_ms_(options.client_timeout_ms),
          directory_(request.directory),
          durability_(request.durability) {}

    Status create_topic(const std::string& topic) override {
        return status_of(administer({{"op", "create"},
                                     {"topic", topic},
                                     {"nodes", plan_.addresses.size()},
                                     {"durability", harness::durability_name(durability_)}}));
    }

    Status delete_topic(const std::string& topic) override {
        return status_of(administer({{"op", "delete"}, {"topic", topic}}));
    }

    Result<std::string> leader(const std::string& topic) override {
        const auto reply = administer({{"op", "leader"}, {"topic", topic}});
        if (!reply) return reply.error();
        const json& node = member(*reply, "node");
        if (node.is_string()) return node.get<std::string>();
        return admin_->fail("replied to \"leader\" without a \"node\" such as \"n1\"");
    }

    Result<std::unique_ptr<harness::Producer>> producer(
        const std::vector<std::string>& topics, const std::string& transactional_id) override {
        auto process = start(plan_.client);
        if (!process) return std::move(process).error();
        if (!transactional_id.empty()) {
            WALRUS_RETURN_IF_ERROR(status_of(
                (*process)->call({{"op", "init"}, {"transactional_id", transactional_id}})));
        }
        std::vector<QueueLog*> queues;
        for (std::size_t i = 0; is_queue_ && i < topics.size(); ++i) {
            const auto log = queue(topics[i]);
            if (!log) return log.error();
            queues.push_back(*log);
        }
        return std::unique_ptr<harness::Producer>(std::make_unique<ProgramProducer>(
            std::move(*process), topics, std::move(queues), state_));
    }

    Result<std::unique_ptr<TopicSource>> source(const std::string& topic,
                                                std::optional<std::uint32_t> node) override {
        if (is_queue_) {
            const auto log = queue(topic);
            if (!log) return log.error();
            return std::unique_ptr<TopicSource>(std::make_unique<QueueSource>(**log));
        }
        auto process =
            start(node && library_ == nullptr ? plan_.node_clients[*node] : plan_.client);
        if (!process) return std::move(process).error();
        return std::unique_ptr<TopicSource>(
            std::make_unique<ProgramSource>(std::move(*process), topic, library_ != nullptr));
    }

    Status forget_consumed_records() override {
        const std::lock_guard lock(queues_mutex_);
        for (const auto& [topic, log] : queues_) WALRUS_RETURN_IF_ERROR(log->forget());
        return {};
    }

    Status check() const override {
        if (library_ != nullptr) return library_->check();
        const std::lock_guard lock(state_.mutex);
        return state_.failure;
    }

    harness::ClientBottleneck bottleneck() const override {
        const std::lock_guard lock(state_.mutex);
        // Behind a long queue, no ping may have been answered yet.
        ClientTimings timings = state_.timings;
        for (const std::uint64_t sent_ns : state_.unanswered_pings) {
            ++timings.pings;
            timings.ping_ns += harness::machine_clock().monotonic_ns() - sent_ns;
        }
        return find_bottleneck(timings);
    }

private:
    // Starts a process, unless an earlier one has shown that the program is broken.
    Result<std::unique_ptr<RequestChannel>> start(const std::vector<std::string>& arguments) {
        WALRUS_RETURN_IF_ERROR(check());
        if (library_ != nullptr) return library_->open_channel();
        auto process =
            ClientProcess::start({.arguments = arguments,
                                  .log = fmt::format("{}/client-{}.log", directory_, ++started_),
                                  .timeout_ms = timeout_ms_,
                                  .on_failure = [this](const Error& error) {
                                      const std::lock_guard lock(state_.mutex);
                                      if (state_.failure) state_.failure = error;
                                  }});
        if (!process) return std::move(process).error();
        return std::unique_ptr<RequestChannel>(std::move(*process));
    }

    // Returns the log of a queue, which all its readers share.  The first call opens the log.
    Result<QueueLog*> queue(const std::string& topic) {
        const std::lock_guard lock(queues_mutex_);
        if (queues_.contains(topic)) return queues_[topic].get();
        auto channel = start(plan_.client);
        if (!channel) return std::move(channel).error();
        auto log = QueueLog::open(std::move(*channel), topic,
                                  fmt::format("{}/consumed-{}", directory_, topic));
        if (!log) return std::move(log).error();
        return (queues_[topic] = std::move(*log)).get();
    }

    // Sends a request to the process that neither appends nor reads.
    Result<json> administer(json request) {
        if (admin_ == nullptr) {
            auto process = start(plan_.client);
            if (!process) return std::move(process).error();
            admin_ = std::move(*process);
        }
        return admin_->call(std::move(request));
    }

    const LaunchPlan plan_;
    LibraryLink* const library_;
    const bool is_queue_;
    const std::uint64_t timeout_ms_;
    const std::string directory_;
    const harness::Durability durability_;
    ClientState state_;
    std::atomic<std::uint32_t> started_{0};
    std::unique_ptr<RequestChannel> admin_;
    std::mutex queues_mutex_;
    std::map<std::string, std::unique_ptr<QueueLog>> queues_;
};

}  // namespace

std::unique_ptr<SystemClient> make_program_client(const LaunchPlan& plan,
                                                  const CommandOptions& options,
                                                  const harness::OpenRequest& request,
                                                  LibraryLink* library) {
    return std::make_unique<ProgramClient>(plan, options, request, library);
}

}  // namespace walrus::compare
