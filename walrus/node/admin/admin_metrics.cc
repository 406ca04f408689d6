// What /metrics says.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/version.h"
#include "walrus/broker/groups/groups.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/node/admin/admin_documents.h"
#include "walrus/node/admin/authentication_metrics.h"
#include "walrus/node/admin/exposition.h"
#include "walrus/node/admin/group_metrics.h"
#include "walrus/node/admin/limit_usage.h"
#include "walrus/node/admin/log_metrics.h"
#include "walrus/node/admin/partition_metrics.h"
#include "walrus/node/admin/thread_metrics.h"
#include "walrus/node/admin/traffic_metrics.h"
#include "walrus/node/memory/memory_report.h"

namespace walrus::node {
namespace {

void add_node(const AdminSource& source, Exposition& out) {
    out.family("walrus_build_info", kGauge,
               "Always 1. The labels give the version and commit of this broker.");
    out.sample({{"version", std::string(kVersion)}, {"commit", std::string(build_commit())}}, 1);
    out.one("walrus_up_seconds", kGauge, "Seconds since this broker started.",
            static_cast<double>(source.loop->now_ms() - source.started_ms) / 1000);
    out.one("walrus_draining", kGauge, "1 during a graceful shutdown of this broker, otherwise 0.",
            source.is_draining ? 1 : 0);
    const DiskWatch& disk = source.disk();
    out.one("walrus_disk_free_bytes", kGauge,
            "Free bytes on the file system of the fullest data directory.",
            disk.space().free_bytes);
    out.one("walrus_disk_size_bytes", kGauge,
            "Total size in bytes of the file system of the fullest data directory.",
            disk.space().size_bytes);
    out.one("walrus_disk_full", kGauge,
            "1 while this broker cannot write because its disk is full, otherwise 0.",
            disk.state() == DiskState::kFull ? 1 : 0);
}

void add_produce(const broker::BrokerCounters& counters, Exposition& out) {
    out.family("walrus_produce_requests_total", kCounter,
               "Number of produced record batches (not requests), by result: appended, duplicate "
               "or refused (rejected).");
    out.sample({{"result", "appended"}}, counters.appends);
    out.sample({{"result", "duplicate"}}, counters.duplicates);
    out.sample({{"result", "refused"}}, counters.refused);
    out.histogram("walrus_produce_duration_seconds",
                  "Seconds from receiving a record batch to acknowledging it.",
                  counters.append_latency);
    out.one("walrus_append_bytes_total", kCounter,
            "Bytes of the record batches that this broker has appended for producers.",
            counters.append_bytes);
    out.one("walrus_append_records_total", kCounter,
            "Number of records that this broker has appended for producers.",
            counters.append_records);
    out.one("walrus_append_waits_total", kCounter,
            "Number of produced record batches that had to wait for the partition leader.",
            counters.appends_waited);
    out.one("walrus_fetches_total", kCounter,
            "Number of partition reads that this broker has served.", counters.fetches);
    out.one("walrus_fetch_bytes_total", kCounter,
            "Bytes of the record batches that this broker has read for clients.",
            counters.fetched_bytes);
    out.one("walrus_cold_fetches_total", kCounter,
            "Number of partition reads that were served from disk instead of memory.",
            counters.cold_fetches);
    out.one("walrus_topics", kGauge, "Number of topics in the cluster.", counters.topics);
    out.one("walrus_partitions", kGauge, "Number of partitions of all topics in the cluster.",
            counters.partitions);
}

void add_shards(const std::vector<broker::BrokerCounters>& shards, Exposition& out) {
    using Counters = broker::BrokerCounters;
    const auto samples = [&](std::uint64_t Counters::*field) {
        for (std::size_t i = 0; i < shards.size(); ++i)
            out.sample({{"shard", std::to_string(i)}}, shards[i].*field);
    };
    out.family("walrus_shard_partitions", kGauge,
               "Number of the cluster's partitions that a shard of this broker is responsible for, "
               "with or without a local replica. Shard 0 runs on the main loop.");
    samples(&Counters::partitions);
    out.family("walrus_shard_appended_batches_total", kCounter,
               "Number of record batches that a shard has appended for producers.");
    samples(&Counters::appends);
    out.family("walrus_shard_append_bytes_total", kCounter,
               "Bytes of the record batches that a shard has appended for producers.");
    samples(&Counters::append_bytes);
    out.family("walrus_shard_fetch_bytes_total", kCounter,
               "Bytes of the record batches that a shard has read for clients.");
    samples(&Counters::fetched_bytes);
}

void add_transactions(broker::Broker& broker, Exposition& out) {
    if (broker.transactions() == nullptr) return;
    const broker::TransactionStats stats = broker.transactions()->stats();
    out.one("walrus_transactional_ids", kGauge,
            "Number of transactional ids that this broker coordinates.", stats.ids);
    out.one("walrus_transactional_ids_limit", kGauge,
            "Maximum number of transactional ids that this broker coordinates "
            "(max_transactional_ids). At this "
            "limit, the least recently used ids without an open transaction are evicted.",
            stats.id_limit);
    out.one("walrus_transactional_id_bytes", kGauge,
            "Size of the transactional ids that this broker coordinates, in bytes.",
            stats.id_bytes);
    out.one("walrus_transactional_id_limit_bytes", kGauge,
            "Maximum size of the transactional ids that this broker coordinates, in bytes. Near "
            "this limit, the least "
            "recently used ids without an open transaction are evicted.",
            stats.id_limit_bytes);
    out.one("walrus_open_transactions", kGauge,
            "Number of transactions that this broker coordinates and that are open or are being "
            "committed or aborted.",
            stats.open_transactions);
    out.one("walrus_transactional_id_evictions_total", kCounter,
            "Number of transactional ids that this broker deleted before their expiration to make "
            "space for new ids.",
            stats.evictions);
    out.one("walrus_transactional_id_expirations_total", kCounter,
            "Number of transactional ids that this broker deleted because they were unused for "
            "transactional_id_expiration_ms.",
            stats.expirations);
    out.one("walrus_transactional_id_rejections_total", kCounter,
            "Number of requests for a new transactional id that this broker rejected because ids "
            "with open transactions used all the space.",
            stats.rejections);
}

void add_syncs(const broker::SyncTimes::Totals& syncs, Exposition& out) {
    out.histogram("walrus_fsync_duration_seconds",
                  "Duration of durable writes and fsync calls, in seconds.", syncs.durations);
    out.one("walrus_fsync_errors_total", kCounter,
            "Number of durable writes and fsync calls that failed.", syncs.errors);
}

// The released metrics have the label "door", and call the text listener "client".  A second label
// would change the identity of their series, so the label "listener" comes with new metric names.
void add_listeners(const AdminSource& source, Exposition& out) {
    const auto each = [&](std::string_view name, std::string_view released_name,
                          std::string_view type, std::string_view help, auto member) {
        out.family(name, type, help);
        for (const Door& door : source.doors)
            out.sample({{"listener", door.name == "client" ? "text" : door.name}},
                       door.server->stats().*member);
        out.family(released_name, type,
                   fmt::format("{} Same as {}, with the listener in the label door.", help, name));
        for (const Door& door : source.doors)
            out.sample({{"door", door.name}}, door.server->stats().*member);
    };
    using S = net::ServerStats;
    each("walrus_listener_connections", "walrus_connections", kGauge,
         "Number of open client connections.", &S::connections);
    each("walrus_listener_connections_accepted_total", "walrus_connections_accepted_total",
         kCounter, "Number of client connections that were accepted.", &S::accepted);
    each("walrus_listener_connections_rejected_total", "walrus_connections_refused_total", kCounter,
         "Number of client connections that were rejected because max_connections or the open file "
         "limit was reached.",
         &S::refused);
    each("walrus_listener_connections_idle_closed_total", "walrus_connections_idle_closed_total",
         kCounter, "Number of client connections that were closed after idle_timeout_ms.",
         &S::closed_idle);
    each("walrus_listener_requests_total", "walrus_requests_total", kCounter,
         "Number of client requests received.", &S::requests);
    each("walrus_listener_received_bytes_total", "walrus_received_bytes_total", kCounter,
         "Bytes received from clients.", &S::received_bytes);
    each("walrus_listener_sent_bytes_total", "walrus_sent_bytes_total", kCounter,
         "Bytes sent to clients.", &S::sent_bytes);
    each("walrus_listener_tls_connections", "walrus_tls_connections", kGauge,
         "Number of open client connections that use TLS.", &S::tls_connections);
    each("walrus_listener_tls_rejected_total", "walrus_tls_refused_total", kCounter,
         "Number of connections rejected for a failed TLS handshake, for missing TLS where it is "
         "required, or for TLS where it is off.",
         &S::tls_refused);
}

void add_clients(const AdminSource& source, Exposition& out) {
    add_authentication_metrics(source, out);
    out.family("walrus_client_certificate_expiry_timestamp_seconds", kGauge,
               "Unix time at which the first of the TLS certificates that this broker presents to "
               "clients expires.");
    std::int64_t expiry_s = INT64_MAX;
    if (source.listener_tls != nullptr) {
        for (const net::ServerTls& tls : *source.listener_tls)
            if (tls.context != nullptr) expiry_s = std::min(expiry_s, tls.context->expires_s());
    }
    if (expiry_s != INT64_MAX) out.sample({}, static_cast<double>(expiry_s));
    out.one("walrus_security_reload_failed", kGauge,
            "1 if a changed certificate, users file, ACL file or admin token could not be loaded, "
            "so that the previous files are still in effect.",
            std::uint64_t{source.has_reload_failed});
    if (source.guard != nullptr) {
        out.one("walrus_denied_requests_total", kCounter,
                "Number of operations that the ACLs denied.", source.guard->refusals());
        out.one(
            "walrus_throttled_responses_total", kCounter,
            "Number of Kafka responses that told the client to wait because it exceeded a quota.",
            source.guard->throttled_responses());
    }
    if (source.text == nullptr) return;
    const TextCounters& text = source.text->counters();
    out.family("walrus_text_commands_total", kCounter,
               "Number of text protocol commands, by command. The value refused counts rejected "
               "commands.");
    const std::pair<const char*, std::uint64_t> commands[] = {
        {"REGISTER", text.registers}, {"PUT", text.puts},        {"GET", text.gets},
        {"STATE", text.states},       {"METRICS", text.metrics}, {"refused", text.refused}};
    for (const auto& [command, count] : commands) out.sample({{"command", command}}, count);
}

void add_process(Exposition& out) {
    add_thread_metrics(out);
    const ProcessFacts process = process_facts();
    out.one("process_cpu_seconds_total", kCounter,
            "User and system CPU time of the process, in seconds.", process.cpu_seconds);
    out.one("process_start_time_seconds", kGauge, "Unix time at which the process started.",
            process.start_time_seconds);
    out.one("process_resident_memory_bytes", kGauge,
            "Resident memory size of the process, in bytes.", process.resident_bytes);
    out.one("process_virtual_memory_bytes", kGauge, "Virtual memory size of the process, in bytes.",
            process.virtual_bytes);
    out.one("process_threads", kGauge, "Number of threads in the process.", process.threads);
    out.one("process_open_fds", kGauge, "Number of file descriptors that the process has open.",
            process.open_fds);
    out.one("process_max_fds", kGauge,
            "Maximum number of file descriptors that the process may open.", process.max_fds);
}

// The first part has the series of the broker.  The parts of `traffic_` and `partitions_` follow.
class MetricsPage final : public AdminPage {
public:
    explicit MetricsPage(const AdminSource& source)
        : source_(source),
          cluster_(source.cluster->page(ClusterPage::kMetrics)),
          traffic_(traffic_metrics_page(*source.traffic)),
          partitions_(partition_metrics_page(source)) {}

    void prepare(const std::function<void()>& done) override {
        cluster_ == nullptr ? rest().prepare(done) : done();
    }
    bool gather() override {
        if (cluster_ == nullptr) return rest().gather();
        if (is_counting_) {
            is_counting_ = cluster_->gather();
            return true;
        }
        add_node(source_, head_);
        add_limit_metrics(limit_usage(source_), head_);
        add_produce(source_.broker->counters(), head_);
        add_shards(source_.broker->shard_counters(), head_);
        add_transactions(*source_.broker, head_);
        if (source_.groups != nullptr) add_group_coordinator(source_.groups->stats(), head_);
        if (const auto* const shares = source_.broker->share_groups())
            add_share_groups(*shares, head_);
        add_logs(source_.cluster->logs(), head_);
        if (source_.syncs != nullptr) add_syncs(source_.syncs->totals(), tail_);
        add_listeners(source_, tail_);
        add_clients(source_, tail_);
        add_memory_metrics(source_, tail_);
        return false;
    }

    Result<std::string> write() override {
        if (cluster_ == nullptr) {
            Result<std::string> part = rest().write();
            if (!rest().has_next_part()) traffic_ = nullptr;
            return part;
        }
        const Result<std::string> cluster = std::exchange(cluster_, nullptr)->write();
        if (!cluster) return cluster.error();
        add_process(tail_);
        return head_.take() + *cluster + tail_.take();
    }
    bool has_next_part() const override { return partitions_->has_next_part(); }
    std::size_t held_bytes() const override { return rest().held_bytes(); }

private:
    AdminPage& rest() const { return traffic_ != nullptr ? *traffic_ : *partitions_; }

    const AdminSource& source_;
    AdminPagePtr cluster_;  // It is null after the first part.
    AdminPagePtr traffic_;  // It is null after its last part.
    const AdminPagePtr partitions_;
    bool is_counting_ = true;
    Exposition head_;
    Exposition tail_;
};

}  // namespace

AdminPagePtr metrics_page(const AdminSource& source) {
    return std::make_unique<MetricsPage>(source);
}

}  // namespace walrus::node
