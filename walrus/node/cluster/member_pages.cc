// What a member of a cluster knows of it, as JSON.
#include <fmt/format.h>

#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/topics/topic_checks.h"
#include "walrus/cluster/member/health/health_reporter.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/racks.h"
#include "walrus/node/admin/admin_json.h"
#include "walrus/node/cluster/balance_document.h"
#include "walrus/node/cluster/cluster_facts.h"
#include "walrus/node/cluster/member_admin.h"
#include "walrus/node/cluster/operations.h"
#include "walrus/node/cluster/repair_progress.h"
#include "walrus/node/cluster/scrub_report.h"
#include "walrus/node/cluster/stop_check.h"
#include "walrus/node/cluster/version_admin.h"
#include "walrus/node/remote/bucket_operations.h"
#include "walrus/node/remote/object_store_report.h"

namespace walrus::node {
namespace {

using Json = nlohmann::ordered_json;

// Below the time that the admin server waits for the loop.
constexpr std::uint64_t kPatienceMs = 4'000;

std::string topic_warnings_document(const cluster::ClusterState& state) {
    Json warnings = Json::array();
    for (const broker::TopicWarning& each : broker::topic_warnings(state))
        warnings.push_back({{"kind", each.kind}, {"topic", each.topic}, {"message", each.message}});
    return json_document({{"warnings", std::move(warnings)}});
}

Json log_json(const member::ClusterMember::MetadataFacts& facts) {
    return {{"term", facts.term},
            {"commit_index", facts.commit_index},
            {"applied_index", facts.applied_index},
            {"voters", facts.voters},
            {"learners", facts.learners}};
}

Json replicas_json(const cluster::Segment& segment, bool are_complete) {
    Json replicas = Json::array();
    for (const cluster::ReplicaId& replica : segment.replicas)
        if (segment.has_complete_replica(replica.node) == are_complete)
            replicas.push_back(replica.node);
    return replicas;
}

Json segment_json(const std::string& topic, cluster::TopicId id, const cluster::Segment& segment) {
    Json json = {{"topic", topic},
                 {"topic_id", id},
                 {"segment", segment.number},
                 {"state", segment_state_name(segment.state)},
                 {"epoch", segment.epoch.value},
                 {"leader", segment.leader.node},
                 {"replicas", replicas_json(segment, true)},
                 {"incomplete_replicas", replicas_json(segment, false)},
                 {"ack_quorum", segment.ack_quorum},
                 {"base_offset", segment.base.value}};
    if (segment.state == cluster::SegmentState::kSealed) {
        json["records"] = segment.length;
        json["size_bytes"] = segment.bytes;
        json["lost_records"] = segment.lost_records;
    }
    return json;
}

Json loss_json(const LossEstimate& loss) {
    if (loss.needed_bytes == 0) return nullptr;
    return {{"node_id", loss.node},
            {"needed_bytes", loss.needed_bytes},
            {"available_bytes", loss.available_bytes},
            {"fits", loss.fits()},
            {"message", loss.text()}};
}

Json link_json(const net::PeerStatus* link) {
    if (link == nullptr) return nullptr;
    return {{"address", link->address},
            {"connected", link->is_connected},
            {"accepted", link->is_accepted},
            {"unsent_bytes", link->unsent_bytes},
            {"round_trip_ms", link->round_trip_ms}};
}

// What is said of a count over the whole cluster, which is what takes its time.
class CountPage final : public AdminPage {
public:
    using Write = std::function<std::string(const ClusterFacts&)>;  // On the loop.
    CountPage(const member::ClusterMember& member, Write write)
        : count_(member), write_(std::move(write)) {}

    bool gather() override {
        if (count_.go_on()) return true;
        text_ = write_(count_.facts());
        return false;
    }
    Result<std::string> write() override { return std::move(text_); }

private:
    ClusterCount count_;
    const Write write_;
    std::string text_;
};

class SegmentsPage final : public AdminPage {
public:
    explicit SegmentsPage(const member::ClusterMember& member) : member_(member) {}

    bool gather() override {
        constexpr std::size_t kSegmentsPerTurn = 1'000;
        const auto visit = [this](const cluster::Topic& topic, const cluster::Segment& segment) {
            segments_.emplace_back(topic.name, topic.id, segment);
            return 1U;
        };
        has_next_part_ = cursor_.advance(member_.state().data(), kSegmentsPerTurn, visit);
        return false;
    }
    Result<std::string> write() override {
        for (const auto& [topic, id, segment] : std::exchange(segments_, {}))
            list_.add(segment_json(topic, id, segment));
        return has_next_part_ ? list_.take_part() : list_.take();
    }
    bool has_next_part() const override { return has_next_part_; }

private:
    const member::ClusterMember& member_;
    cluster::SegmentCursor cursor_;
    std::vector<std::tuple<std::string, cluster::TopicId, cluster::Segment>> segments_;
    JsonList list_{"segments"};
    bool has_next_part_ = false;
};

class StopPage final : public AdminPage {
public:
    StopPage(member::ClusterMember& member, cluster::NodeId node, SharedFlag may_stop)
        : member_(member), node_(node), may_stop_(std::move(may_stop)) {}

    // Old metadata could count a replica that has since been recorded as incomplete.
    void prepare(const std::function<void()>& done) override {
        const auto begin = [this, done](bool is_current) {
            is_lost_ = !is_current;
            is_fenced_ = member_.health().is_fenced();
            sick_ = member_.health_report().sick();
            check_.emplace(member_.state(), member_.metadata_facts().voters, node_,
                           member_.health().disks());
            done();
        };
        if (member_.controller() == cluster::kNobody || member_.health().is_fenced())
            return begin(member_.controller() != cluster::kNobody);
        member_.read_barrier([begin](const Status& status) { begin(status.has_value()); });
    }
    bool gather() override {
        const cluster::Node* const node = member_.state().node(node_);
        is_known_ = node != nullptr && node->state != cluster::NodeState::kRemoved;
        is_down_ = is_known_ && node->state == cluster::NodeState::kDown;
        if (is_known_ && !is_lost_ && check_->go_on()) return true;
        verdict_ = decide();
        return false;
    }
    Result<std::string> write() override { return std::move(verdict_); }

private:
    // Returns the document.  It reads the metadata, so it must run on the loop.
    Result<std::string> decide() {
        if (!is_known_)
            return Error{Errc::kNotFound, "the cluster has no broker " + std::to_string(node_)};
        std::vector<std::string> reasons = check_->reasons();
        for (const cluster::NodeId follower : member_.lagging_followers()) {
            const cluster::Node* const lagging = member_.state().node(follower);
            if (follower == node_ || lagging == nullptr || !lagging->serves()) continue;
            reasons.push_back("broker " + std::to_string(follower) +
                              " has not caught up with the records that were written while it "
                              "was down or slow");
        }
        for (const auto& [id, cause] : sick_)
            if (id != node_) reasons.push_back(fmt::format("broker {} is sick: {}", id, cause));
        // A sick broker is marked down only while a majority works without it.
        if (is_down_ && sick_.contains(node_)) reasons = check_->replica_reasons();
        if (is_lost_)
            reasons = {
                "cannot check because no controller is known: fewer than a majority of the brokers "
                "are up and reachable"};
        std::vector<std::string> notes = check_->notes();
        if (is_fenced_ && node_ == member_.identity().node) {
            reasons.clear();  // The cluster already runs without this broker.
            notes.emplace_back(
                "this broker is marked down, so it cannot check whether partitions need its "
                "replicas; "
                "keep its disks unless another broker also allows the stop");
        } else if (is_fenced_) {
            reasons.emplace_back(
                "cannot check on a broker that is marked down; ask another broker");
        }
        *may_stop_ = reasons.empty();
        return json_document({{"node_id", node_},
                              {"may_stop", reasons.empty()},
                              {"reasons", reasons},
                              {"notes", notes}});
    }

    Result<std::string> verdict_ = std::string();
    member::ClusterMember& member_;
    const cluster::NodeId node_;
    const SharedFlag may_stop_;
    bool is_lost_ = false;
    bool is_fenced_ = false;
    std::map<cluster::NodeId, std::string> sick_;
    bool is_known_ = false;
    bool is_down_ = false;
    std::optional<StopCheck> check_;
};

}  // namespace

AdminPagePtr MemberAdmin::stop_page(std::optional<std::uint32_t> node, SharedFlag may_stop) const {
    return std::make_unique<StopPage>(member_, node.value_or(member_.identity().node),
                                      std::move(may_stop));
}

AdminPagePtr MemberAdmin::page(ClusterPage which) const {
    const auto counted = [this](std::string (MemberAdmin::*write)(const ClusterFacts&) const) {
        return std::make_unique<CountPage>(
            member_, [this, write](const ClusterFacts& facts) { return (this->*write)(facts); });
    };
    switch (which) {
        case ClusterPage::kCluster: return counted(&MemberAdmin::cluster_json);
        case ClusterPage::kNodes: return counted(&MemberAdmin::nodes_json);
        case ClusterPage::kMetrics: return counted(&MemberAdmin::metrics);
        case ClusterPage::kSegments: break;
    }
    return std::make_unique<SegmentsPage>(member_);
}

std::vector<broker::LogStats> MemberAdmin::logs() const {
    std::vector<broker::LogStats> all;
    for (auto& [name, stats] : member_.logs()) all.push_back({std::move(name), std::move(stats)});
    return all;
}

std::string MemberAdmin::cluster_json(const ClusterFacts& facts) const {
    const cluster::NodeId controller = member_.controller();
    std::uint32_t logs = 0;
    std::uint32_t offline_logs = 0;
    for (std::uint32_t number = 1; number <= cluster::kCoordinatorLogs; ++number) {
        const auto* const log = member_.state().find_topic(cluster::coordinator_log_name(number));
        if (log == nullptr) continue;
        ++logs;
        const cluster::Node* const leader = member_.state().node(log->last().leader.node);
        if (log->last().state != cluster::SegmentState::kOpen || leader == nullptr ||
            !leader->serves())
            ++offline_logs;
    }
    return json_document(
        {{"cluster_id", broker_.cluster().cluster_id},
         {"self", member_.identity().node},
         {"controller", controller == cluster::kNobody ? Json() : Json(controller)},
         {"is_controller", controller == member_.identity().node},
         {"nodes", facts.nodes},
         {"live_nodes", facts.live_nodes},
         {"topics", facts.topics},
         {"segments", facts.segments},
         {"segments_led_here", facts.segments_led},
         {"under_replicated_segments", facts.under_replicated},
         {"segments_without_leader", facts.without_leader},
         {"coordinator_logs", logs},
         {"coordinator_logs_without_leader", offline_logs},
         {"repair", repair_json(member_, facts)},
         {"metadata", log_json(member_.metadata_facts())}});
}

std::string MemberAdmin::nodes_json(const ClusterFacts& facts) const {
    const std::vector<net::PeerStatus> links = transport_.peers();
    const std::map<cluster::NodeId, std::string>& sick = member_.health_report().sick();
    Json nodes = Json::array();
    for (const auto& [id, node] : member_.state().data().nodes) {
        const net::PeerStatus* found = nullptr;
        for (const net::PeerStatus& link : links)
            if (link.peer == id) found = &link;
        const auto copies = facts.copies.find(id);
        const BrokerShare share = facts.shares.contains(id) ? facts.shares.at(id) : BrokerShare();
        const std::string_view rack = rack_of(member_.state().data(), id);
        nodes.push_back({{"node_id", id},
                         {"state", node_state_name(node.state)},
                         {"sickness", sick.contains(id) ? Json(sick.at(id)) : Json()},
                         {"is_controller", id == member_.controller()},
                         {"is_self", id == member_.identity().node},
                         {"peer_address", node.peer_address},
                         {"text_address", node.text_address},
                         {"kafka_address", node.kafka_address},
                         {"copies", copies == facts.copies.end() ? 0 : copies->second},
                         {"rack", rack.empty() ? Json() : Json(rack)},
                         {"leaders", share.leaders},
                         {"open_replicas", share.open_replicas},
                         {"sealed_bytes", share.sealed_bytes},
                         {"link", link_json(found)}});
    }
    return json_document({{"nodes", std::move(nodes)},
                          {"rack_risks", facts.rack_risks},
                          {"disk_shortages", facts.disk_shortages},
                          {"broker_loss", loss_json(facts.worst_loss)}});
}

void MemberAdmin::close() {
    if (bucket_operations_ != nullptr) bucket_operations_->close();
}

void MemberAdmin::operate(const OperationRequest& request, JsonCallback done) {
    if (BucketOperations::handles(request)) {
        if (remote_storage_ == nullptr) return done(no_object_store(member_.state()));
        if (bucket_operations_ == nullptr)
            bucket_operations_ = std::make_shared<BucketOperations>(*remote_storage_);
        return bucket_operations_->operate(request, std::move(done));
    }
    if (request.node.empty() && request.topic.empty() && is_version_verb(request.verb))
        return operate_on_version(member_, request.verb, done);
    if (request.node.empty() && request.topic.empty() && is_object_store_verb(request.verb))
        return operate_on_object_store(remote_storage_, member_.state(), request.verb, done);
    if (request.node.empty() && request.topic.empty() && request.verb == "topic-warnings")
        return done(topic_warnings_document(member_.state()));
    const auto operation = parse_operation(request);
    if (!operation) return done(operation.error());
    member_.operate(*operation, kPatienceMs,
                    [done = std::move(done), is_scrub = request.verb.starts_with("scrub"),
                     is_balance = operation->kind == member::OperationKind::kBalancePlan,
                     is_preview = operation->is_preview](const Result<std::string>& answer) {
                        if (!answer) return done(answer.error());
                        if (is_scrub) return done(scrub_document(*answer));
                        if (is_balance) return done(balance_document(*answer));
                        if (is_preview) return done(seal_preview_document(*answer));
                        done(json_document(Json{{"message", *answer}}));
                    });
}

}  // namespace walrus::node
