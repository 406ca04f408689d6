#include "walrus/simulator/broker/checkers/report_checker.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "walrus/node/admin/listings.h"
#include "walrus/simulator/broker/checked_partition.h"
#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {
namespace {

// Builds a page that needs no other broker.
nlohmann::json read_cluster_page(BrokerHost& host, node::ClusterPage which) {
    const node::AdminPagePtr page = host.platform().admin()->cluster->page(which);
    std::string text;
    do {
        while (page->gather()) continue;
        text += page->write().value();
    } while (page->has_next_part());
    return nlohmann::json::parse(text);
}

// A broker notices a failed disk only when it next uses the disk.
bool vouches_for_replicas(BrokerHost& host) {
    return host.is_ready() && !host.has_failed_disk() && host.platform().admin() != nullptr &&
           host.member().state().cluster_version() >= cluster::kClusterVersion9;
}

}  // namespace

ReportChecker::ReportChecker(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()), generation_(cluster.generation()) {
    step();
}

void ReportChecker::step() {
    constexpr std::uint64_t kReportStepMs = 10;
    if (cluster_.generation() != generation_) return;
    context_.after_ms(kReportStepMs, [this] { step(); });
    for (BrokerHost* const host : cluster_.members())
        if (host->is_ready() &&
            std::exchange(checked_runs_[host->id()], host->incarnation()) != host->incarnation())
            check_replicas(*host, 16);
    if (context_.one_in(200)) check_replicas(cluster_.random_host(), 4);
    if (context_.one_in(70)) check_ends(cluster_.random_host());
}

std::string ReportChecker::finish() {
    if (!std::exchange(is_finishing_, true))
        for (BrokerHost* const host : cluster_.members()) check_replicas(*host, SIZE_MAX);
    return in_flight_ > 0 ? "a broker has not read the replicas that it reports" : "";
}

void ReportChecker::check_replicas(BrokerHost& host, std::size_t max_reads) {
    if (!host.is_running()) return;
    if (is_finishing_) ++in_flight_;
    host.loop().post([this, &host, max_reads, is_counted = is_finishing_] {
        if (vouches_for_replicas(host)) compare_counts(host, max_reads);
        if (is_counted) --in_flight_;
    });
}

void ReportChecker::compare_counts(BrokerHost& host, std::size_t max_reads) {
    const cluster::ClusterState& state = host.member().state();
    const nlohmann::json page = read_cluster_page(host, node::ClusterPage::kSegments);
    std::uint64_t lacking = 0;
    std::vector<cluster::SegmentKey> own;
    for (const nlohmann::json& segment : page.at("segments")) {
        const cluster::Topic& partition = *state.topic(segment.at("topic_id"));
        if (segment.value("records", 0) == 0 || partition.is_companion()) continue;
        const std::vector<NodeId> replicas = segment.at("replicas");
        lacking += replicas.size() < partition.config.replication_factor ? 1 : 0;
        if (std::ranges::count(replicas, host.id()) > 0)
            own.push_back({partition.id, segment.at("segment")});
    }
    const std::uint64_t reported =
        read_cluster_page(host, node::ClusterPage::kCluster).at("under_replicated_segments");
    if (reported < lacking)
        context_.fail("wrong-count",
                      "broker {} reports {} under-replicated segments, but lists {} with too few "
                      "complete replicas",
                      host.id(), reported, lacking);
    while (own.size() > max_reads) {
        own[context_.random().below(own.size())] = own.back();
        own.pop_back();
    }
    for (const cluster::SegmentKey& key : own) read_replica(host, key);
}

void ReportChecker::read_replica(BrokerHost& host, cluster::SegmentKey key) {
    const cluster::Segment& segment = *host.member().state().segment(key);
    const Offset last = segment.base + (segment.length - 1);
    if (is_finishing_) ++in_flight_;
    host.member().read(
        key.topic, last, 1,
        [this, &host, key, last, version = segment.version,
         is_counted = is_finishing_](const auto& read) {
            if (is_counted) --in_flight_;
            if (read) return context_.count("reported replicas read");
            if (read.error().code != Errc::kOutOfRange || !vouches_for_replicas(host)) return;
            const cluster::Segment* const now = host.member().state().segment(key);
            const cluster::Topic* const partition = host.member().state().topic(key.topic);
            if (now != nullptr && now->version == version && last >= partition->log_start_offset())
                context_.fail("wrong-count",
                              "broker {} reports a complete replica of segment {} of {}, but its "
                              "disks lack offset {}: {}",
                              host.id(), key.segment, partition->name, last.value,
                              read.error().message);
        });
}

void ReportChecker::check_ends(BrokerHost& host) {
    if (cluster_.checked_partitions().empty()) return;
    CheckedPartition& checked = *context_.pick(cluster_.checked_partitions());
    const broker::TopicPartition place = checked.partition();
    read_admin_page(
        context_, host,
        [place](const node::AdminSource& source) { return node::topic_page(source, place.topic); },
        [this, id = host.id(), place,
         known_end = checked.checker().known_end()](const Result<std::string>& page) {
            if (!page) return;
            const nlohmann::json end = nlohmann::json::parse(*page)
                                           .at("partitions")
                                           .at(static_cast<std::size_t>(place.partition))
                                           .at("high_watermark");
            context_.count(end.is_null() ? "ends reported as unknown" : "reported ends compared");
            if (!end.is_null() && end.get<std::uint64_t>() < known_end)
                context_.fail("wrong-lag",
                              "broker {} reports that {}-{} ends at offset {}, but offset {} had "
                              "been acknowledged",
                              id, place.topic, place.partition, end.dump(), known_end - 1);
        });
}

}  // namespace walrus::broker_sim
