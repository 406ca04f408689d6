#include "walrus/simulator/broker/topic_operator.h"

#include <algorithm>
#include <array>

#include "walrus/broker/topics/topic_checks.h"

namespace walrus::broker_sim {
namespace {

constexpr std::array<const char*, 2> kOperatorTopics = {"managed-a", "managed-b"};
// Request number N sets this retention plus N.
constexpr std::uint64_t kFirstRetentionMs = 1'000'000;

}  // namespace

TopicOperator::TopicOperator(BrokerCluster& cluster)
    : cluster_(cluster),
      context_(cluster.context()),
      starts_with_records_(cluster.host(1).max_version() >= cluster::kClusterVersion7) {
    step();
}

void TopicOperator::step() {
    if (is_stopped_) return;
    const std::string topic = kOperatorTopics.at(context_.between(0, 1));
    for (NodeId id = 1; id <= cluster_.size(); ++id) check_view(cluster_.host(id), topic);
    const auto draw = [&] { return static_cast<Kind>(context_.between(0, 6) / 2); };
    if (context_.one_in(8)) {
        const Kind kind = draw();
        send(kind, topic);
        if (context_.one_in(2)) send(context_.one_in(2) ? kind : draw(), topic);
    }
    context_.after_ms(context_.between(1, 60), [this] { step(); });
}

void TopicOperator::send(Kind kind, const std::string& topic) {
    const std::vector<broker::ConfigEntry> configs = {
        {"retention.ms", std::to_string(kFirstRetentionMs + requests_.size())}};
    // The larger topics need more than one command.
    const auto partitions =
        static_cast<std::uint32_t>(context_.between(1, 6) + (context_.one_in(12) ? 36 : 0));
    Request& request = requests_.emplace_back(
        Request{kind, topic, kind == Kind::kCreate || kind == Kind::kGrow ? partitions : 0,
                context_.now_ms()});
    const auto serve = [&request, configs](BrokerHost& host, const Respond<Status>& respond) {
        if (request.kind == Kind::kCreate)
            host.broker().create_topic({request.topic, request.partitions, 3, configs}, false,
                                       respond);
        else if (request.kind == Kind::kDelete)
            host.broker().delete_topic(request.topic, respond);
        else
            host.broker().change_topic(request.topic, {configs, request.partitions}, respond);
    };
    const auto on_response = [this, &request](const std::optional<Status>& status) {
        --in_flight_;
        if (!status) return;
        context_.trace("operation {} on {} with {} partitions: {}", static_cast<int>(request.kind),
                       request.topic, request.partitions,
                       *status ? "accepted" : status->error().message);
        request.is_accepted = status->has_value();
        request.is_refused = !*status && status->error().code != Errc::kTimeout &&
                             status->error().code != Errc::kClosed;
        if (request.is_accepted || request.is_refused) request.ended_ms = context_.now_ms();
        if (request.is_accepted) context_.count("topic operations accepted");
    };
    ++in_flight_;
    connection_.connect(cluster_.random_host().id());
    connection_.request<Status>(serve, on_response, 4'000);
}

void TopicOperator::check_view(BrokerHost& host, const std::string& topic) {
    if (!host.is_running()) return;
    const auto shown = host.broker().describe(topic);
    if (!shown) return;
    const cluster::ClusterState& state = host.member().state();
    const std::uint64_t retention_ms = state.find_topic(topic)->config.retention.max_age_ms;
    requests_.at(retention_ms - kFirstRetentionMs).was_reported = true;
    for (const broker::PartitionInfo& each : shown->partitions) {
        const cluster::Topic* const partition =
            state.find_topic(broker::cluster_topic_name(topic, each.index));
        if (partition != nullptr && partition->config.retention.max_age_ms != retention_ms &&
            may_clean_up(state.data(), *partition))
            context_.fail("topic-torn",
                          "partition {} deletes by another retention than its topic reports",
                          partition->name);
    }
    const auto explains_count = [&](const Request& each) {
        return each.topic == topic && !each.is_refused && each.partitions == shown->spec.partitions;
    };
    if (starts_with_records_ && std::ranges::none_of(requests_, explains_count))
        context_.fail("topic-torn",
                      "broker {} shows {} partitions of {}, which no request asked for", host.id(),
                      shown->spec.partitions, topic);
}

void TopicOperator::check_outcome(const std::string& topic) {
    const cluster::Topic* const first = cluster_.host(1).member().state().find_topic(topic);
    const Request* const current =
        first == nullptr ? nullptr
                         : &requests_.at(first->config.retention.max_age_ms - kFirstRetentionMs);
    for (const Request& request : requests_) {
        if (request.topic != topic) continue;
        if (request.is_refused && request.was_reported)
            context_.fail("refused-but-applied", "the request for {} at {} ms", topic,
                          request.sent_ms);
        if (!request.is_accepted || (request.kind == Kind::kDelete && !starts_with_records_))
            continue;
        const auto explains_state = [&](const Request& each) {
            return each.topic == topic && !each.is_refused && each.ended_ms >= request.sent_ms &&
                   (current != nullptr ? &each == current : each.kind == Kind::kDelete);
        };
        if (std::ranges::none_of(requests_, explains_state))
            context_.fail("operation-lost", "the request for {} at {} ms", topic, request.sent_ms);
    }
}

std::string TopicOperator::finish() {
    is_stopped_ = true;
    if (in_flight_ > 0) return "a topic operation has no response";
    const cluster::ClusterState& state = cluster_.host(1).member().state();
    for (NodeId id = 2; id <= cluster_.size(); ++id)
        if (cluster_.host(id).member().state().applied_index() > state.applied_index())
            return "broker 1 has not applied all metadata";
    if (state.data().notes.contains(cluster::kDefaultsPendingNote)) return "retention is paused";
    for (const char* const topic : kOperatorTopics) {
        const cluster::TopicRecord* const record = find_record(state.data(), topic);
        if (state.find_topic(topic) != nullptr &&
            (record == nullptr || record->remaining_work() > 0))
            return "a topic operation or a conversion has not finished";
        check_view(cluster_.host(1), topic);
        check_outcome(topic);
    }
    if (const auto fault = fault_of(state.data())) context_.fail("topic-torn", "{}", *fault);
    for (const broker::TopicWarning& warning : broker::topic_warnings(state))
        if (starts_with_records_) context_.fail("topic-torn", "{}", warning.message);
    return "";
}

}  // namespace walrus::broker_sim
