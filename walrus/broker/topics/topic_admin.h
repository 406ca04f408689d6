// TopicAdmin: creates, alters, grows and deletes topics.  See spec/topics.md.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "walrus/broker/topics/topic_finisher.h"
#include "walrus/broker/topics/topic_updater.h"

namespace walrus::broker {

// Returns the number of partitions that clients may see of the topic whose partition 0 is `first`.
// `present` is the number of its partitions before the first missing one.
std::size_t visible_partitions(const cluster::ClusterData& data, const cluster::Topic& first,
                               std::size_t present);

// One conditional command decides each request.  If the command is rejected, the request is checked
// again on the newer metadata.  A request that fails with another error than kTimeout or kClosed
// has changed nothing.  It is used on the main loop, and `core` must outlive it.
class TopicAdmin {
public:
    // `topic_count` returns the number of topics that this broker knows.
    TopicAdmin(MainCore& core, std::function<std::size_t()> topic_count)
        : core_(core), topic_count_(std::move(topic_count)) {}

    void start();
    // Fails all waiting requests with kClosed.
    void close();
    // Must be called when partition 0 of a topic is new, has changed or was deleted.
    void update(cluster::TopicId topic);
    void metadata_applied() { updater_.metadata_applied(); }

    // These four implement the methods of Broker.
    Result<TopicSpec> resolve(const TopicSpec& spec) const;
    void create(TopicSpec spec, bool validate_only, StatusCallback done);
    void change(std::string_view name, TopicChange change, StatusCallback done);
    void remove(std::string_view name, StatusCallback done);
    // Creates a topic that stays hidden until its restore has finished, and reports its id.
    void restore(TopicSpec spec, cluster::TopicRestore source,
                 std::function<void(Result<cluster::TopicId>)> done);

private:
    struct Request {
        std::string name = {};
        cluster::TopicId topic = 0;  // A later topic with the same name is never touched.
        TopicFinisher::Goal goal = TopicFinisher::Goal::kGrown;
        StatusCallback done = {};
        // Makes one attempt, which ends with a call of propose(), retry(), accept() or refuse().
        std::function<void(Request&)> attempt = {};
        std::uint64_t number = 0;
        std::uint64_t deadline_ms = 0;
        bool is_in_doubt = false;  // An attempt has timed out, and may still be applied.
        bool was_retried = false;
        std::optional<cluster::TopicRestore> restore = {};
    };

    // Returns partition 0 of a topic that clients can see, or null.
    const cluster::Topic* find_visible(std::string_view name) const;
    std::uint32_t partition_count(const cluster::Topic& first) const;
    Result<cluster::AddTopic> check_creation(const TopicSpec& spec) const;
    // Returns true if an attempt that timed out has created or grown the topic.
    bool was_applied(const Request& request, const cluster::Topic& first) const;
    // Marks the growth as the request's, and chooses the segments of its first partitions.
    Result<cluster::FirstSegments> place(Request& request, const cluster::TopicConfig& config,
                                         cluster::TopicGrowth& growth, std::uint32_t present);

    void attempt_creation(Request& request, const TopicSpec& spec);
    void attempt_change(Request& request, const TopicChange& change);
    void attempt_removal(Request& request);

    void enqueue(Request request);
    // Starts queued requests while few enough are running.
    void start_queued();
    void attempt(std::uint64_t number);
    void propose(Request& request, cluster::CommandBody command);
    // Gives a topic of an earlier release a record, and then makes another attempt.
    void convert(Request& request, cluster::ConfigChange change);
    // Makes another attempt soon, or fails with `reason` after the request's deadline.
    void retry(Request& request, Error reason);
    // These two end the request.  accept() first waits for the remaining slices.
    void accept(Request& request);
    void refuse(Request& request, Error error);

    MainCore& core_;
    const std::function<std::size_t()> topic_count_;
    TopicFinisher finisher_{core_};
    TopicUpdater updater_{core_};
    std::deque<Request> queue_;
    std::map<std::uint64_t, Request> running_;  // By number.
    std::uint64_t last_number_ = 0;
    std::uint64_t progress_ms_ = 0;  // When a command of a request was last applied.
    std::uint64_t spread_ = 0;       // Selects the leader of the next new partition.
    bool is_starting_ = false;
};

}  // namespace walrus::broker
