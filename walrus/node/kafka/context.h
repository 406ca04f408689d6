// What the apis of this folder have in common: where they find things, and where they answer.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/node/access/caller.h"
#include "walrus/node/kafka/connections/call_traffic.h"
#include "walrus/node/kafka/errors.h"
#include "walrus/node/kafka/outage_ages.h"
#include "walrus/node/kafka/service.h"
#include "walrus/protocol/kafka/frame.h"

namespace walrus::node::kafka {

struct Context {
    broker::Broker& broker;
    broker::GroupCoordinator& groups;
    broker::OffsetStore& offsets;
    net::Loop& loop;
    const KafkaOptions& options;
    std::weak_ptr<const void> alive = {};  // For timers: the service, and so the rest, is there.
    Guard* guard = nullptr;
    const Listener* listener = nullptr;  // Null: kafka_port.
    std::shared_ptr<OutageAges> outages = std::make_shared<OutageAges>();
    traffic::LoopTraffic* traffic = nullptr;  // That of the main loop.
    bool has_missed_barrier = false;  // The request has waited in vain for current metadata.
};

// Who asks.
class Asker {
public:
    Asker() = default;  // One who may do everything.
    explicit Asker(std::shared_ptr<const Caller> caller) : caller_(std::move(caller)) {}

    // Makes may() and may_manage_topic() return false, whatever the ACLs say.
    void deny_all() { is_denied_ = true; }

    // What is refused is told to the operator.
    bool may(Operation operation, Resource resource, std::string_view name = {}) const {
        return !is_denied_ && (caller_ == nullptr || caller_->asks(operation, resource, name));
    }
    // Else he need not know that it is there.
    bool sees(Resource resource, std::string_view name = {}) const {
        return caller_ == nullptr || caller_->may(Operation::kDescribe, resource, name);
    }
    // Unlike may(), this does not report a denial.
    bool can_write_transaction(std::string_view name) const {
        return caller_ == nullptr || caller_->may(Operation::kWrite, Resource::kTransaction, name);
    }
    bool may_write_somewhere() const {
        return caller_ == nullptr || caller_->may_somewhere(Operation::kWrite, Resource::kTopic);
    }
    // Like may(), for creating or deleting a topic, which an ACL on the cluster can allow, too.
    bool may_manage_topic(Operation operation, std::string_view topic) const {
        if (is_denied_) return false;
        return caller_ == nullptr || caller_->may_through_cluster(operation, topic) ||
               caller_->asks(operation, Resource::kTopic, topic);
    }
    bool sees_configs(std::string_view topic) const {
        return caller_ == nullptr ||
               caller_->may(Operation::kDescribeConfigs, Resource::kTopic, topic);
    }
    std::string principal() const {
        return caller_ == nullptr ? std::string(kAnonymous) : caller_->name();
    }
    AuditClient audit_client() const {
        return caller_ == nullptr ? AuditClient() : caller_->audit_client();
    }

    // Kafka's "authorized operations": a bit for each of the resource's that he may do.
    std::int32_t operations_on(Resource resource, std::string_view name = {}) const;

private:
    std::shared_ptr<const Caller> caller_;
    bool is_denied_ = false;
};

class QuotaThrottle;

// Sees the response to an administrative request before it is sent (audit/request_audit.h).
struct ResponseObserver {
    virtual ~ResponseObserver() = default;
};
template <class Response>
struct ResponseObserverOf final : ResponseObserver {
    std::function<void(const Response&)> observe;
};

// A request that waits for its answer.  To be sent once.
struct Call {
    net::ReplySlot slot = {};
    std::int16_t version = 0;
    std::int32_t correlation_id = 0;
    Asker asker = {};
    std::weak_ptr<QuotaThrottle> throttle = {};  // Empty if the cluster has no quotas.
    // It replaces `throttle` while the main loop executes the request of another loop.
    struct RemoteThrottle {
        const net::Loop* clock = nullptr;
        std::uint64_t until_ms = 0;
    } remote_throttle = {};
    std::shared_ptr<RequestMeter> meter = {};  // See Pace::meter().
    const Listener* listener = nullptr;        // It is null for kafka_port.
    std::shared_ptr<const ResponseObserver> observer = {};
    std::shared_ptr<CallTraffic> traffic = {};  // It is null for Produce and Fetch.

    // Sends the response, with the connection's throttle time if the response has that field.
    template <class Response>
    void answer(const Response& response) {
        if (const auto* typed = dynamic_cast<const ResponseObserverOf<Response>*>(observer.get()))
            typed->observe(response);
        count_errors(response);
        if constexpr (requires { response.throttle_time_ms; }) {
            if (const std::int32_t time_ms = report_throttle_ms(); time_ms > 0) {
                Response throttled = response;
                throttled.throttle_time_ms = time_ms;
                return send(Response::kKey, {.head = protocol::kafka::encode_response(
                                                 version, correlation_id, throttled)});
            }
        }
        slot.send(protocol::kafka::encode_response(version, correlation_id, response));
    }

    // Counts the request as failed if the response has an error code.  answer() calls it.
    void count_errors(const auto& response) const {
        if (traffic != nullptr && has_error_code(response)) traffic->counts.errors = 1;
    }

    // These forward to the QuotaThrottle (see quota_throttle.h), if there is one.
    std::int32_t report_throttle_ms() const;
    std::uint64_t fetch_allowance_bytes() const;
    void charge_fetch(std::uint64_t size_bytes) const;
    void end_fetch(bool was_withheld) const;
    // Sends an encoded response.  An old request version gets it after the throttle time.
    void send(protocol::kafka::ApiKey key, net::Reply reply);
};

// For callbacks, which must be copyable.
using SharedCall = std::shared_ptr<Call>;
inline SharedCall share(Call call) {
    return std::make_shared<Call>(std::move(call));
}

// DescribeQuorum knows the metadata log by this name, so Kafka clients cannot create such a topic.
inline constexpr std::string_view kMetadataTopic = "__cluster_metadata";

inline constexpr std::size_t kMaxMessage = 1000;  // Of an error, in bytes.

// From this version of Produce and Fetch on clients name topics by their ids.
inline constexpr std::int16_t kTopicsById = 13;

// Gives topics the names that their ids stand for; "": the id is of none.
template <class Topic>
void name_topics(auto& broker, std::int16_t version, std::vector<Topic>& topics,
                 std::int16_t first_version_with_ids = kTopicsById) {
    if (version < first_version_with_ids) return;
    for (Topic& topic : topics) {
        const std::string* const name = broker.topic_name(topic.id);
        topic.name = name == nullptr ? std::string() : *name;
    }
}

// Returns the error for a missing partition.  `topic` is empty if its id could not be resolved.
inline ErrorCode unknown_partition(std::int16_t version, std::string_view topic) {
    return version >= kTopicsById && topic.empty() ? ErrorCode::kUnknownTopicId
                                                   : ErrorCode::kUnknownTopicOrPartition;
}

// Who asks, as a coordinator wants to know it.
struct Client {
    std::string id = {};
    std::string host = {};
};

}  // namespace walrus::node::kafka
