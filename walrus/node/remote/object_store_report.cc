#include "walrus/node/remote/object_store_report.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "walrus/broker/remote/remote_storage.h"
#include "walrus/node/admin/admin_json.h"

namespace walrus::node {
namespace {

std::string object_store_document(const broker::RemoteStatus& status) {
    using Document = nlohmann::ordered_json;
    Document last;
    if (!status.last_checkpoint.empty())
        last = {{"name", status.last_checkpoint},
                {"time_ms", status.last_checkpoint_ms},
                {"index", status.last_checkpoint_index},
                {"state", status.incomplete_partitions == 0 ? "complete" : "partial"},
                {"incomplete_partitions", status.incomplete_partitions},
                {"incomplete_description", status.incomplete_description}};
    return json_document({{"url", status.url},
                          {"read_only", status.is_read_only},
                          {"generation", status.generation},
                          {"objects", status.objects},
                          {"size_bytes", status.size_bytes},
                          {"released_objects", status.released_objects},
                          {"earlier_checkpoints", status.earlier_checkpoints},
                          {"checkpoint_interval_ms", status.checkpoint_interval_ms},
                          {"last_checkpoint", std::move(last)},
                          {"checkpoint_progress", status.checkpoint_progress},
                          {"pinning", status.is_pinning},
                          {"damaged_extents", status.damaged_extents},
                          {"last_scrub_ms", status.last_scrub_ms},
                          {"last_erasure_ms", status.last_erasure_ms},
                          {"restoring_topics", status.restoring_topics},
                          {"returning_partitions", status.returning_partitions},
                          {"returning_bytes", status.returning_bytes},
                          {"upload_lag_bytes", status.upload_lag_bytes},
                          {"waiting_partitions", status.waiting_partitions},
                          {"corrupt_reads", status.corrupt_reads},
                          {"failures", status.failures}});
}

void add_backup_metrics(Exposition& out, const broker::RemoteStatus& status, bool has_store) {
    const auto gauge = [&](std::string_view name, std::string_view help, std::uint64_t value) {
        out.family(name, kGauge, help);
        if (has_store) out.sample({}, value);
    };
    gauge("walrus_object_store_incomplete_partitions",
          "Number of partitions whose records the newest checkpoint lacks in part or in full.",
          status.incomplete_partitions);
    gauge(
        "walrus_object_store_damaged_extents",
        "Number of ranges of offsets that are known to be missing or corrupt in the object store.",
        status.damaged_extents);
    gauge(
        "walrus_object_store_earlier_checkpoints",
        "Number of checkpoints of earlier generations, which stay until an operator releases them.",
        status.earlier_checkpoints);
    gauge(
        "walrus_object_store_pinning",
        "1 while deleted records are kept on the disks for a running checkpoint, and otherwise 0.",
        status.is_pinning ? 1 : 0);
    gauge("walrus_object_store_last_scrub_timestamp_seconds",
          "Unix time of the last finished scrub of the object store, or 0 if there is none.",
          status.last_scrub_ms / 1000);
    gauge("walrus_object_store_last_erasure_timestamp_seconds",
          "Unix time of the last finished pass that removes deleted records from objects, or 0 if "
          "there is none.",
          status.last_erasure_ms / 1000);
    gauge("walrus_object_store_restoring_topics",
          "Number of topics that are being restored from a checkpoint.",
          status.restoring_topics.size());
    gauge("walrus_object_store_returning_partitions",
          "Number of this broker's partitions with records that wait to be copied from the object "
          "store to the disks.",
          status.returning_partitions);
    gauge(
        "walrus_object_store_returning_bytes",
        "Size of the records that this broker has yet to copy from the object store to the disks.",
        status.returning_bytes);
}

}  // namespace

Error no_object_store(const cluster::ClusterState& state) {
    if (state.data().objects.empty())
        return {Errc::kNotFound, "this broker has no object store; start it with --object-store"};
    return {Errc::kInvalidArgument,
            "the cluster has records in an object store, but this broker cannot read them; start "
            "it with the cluster's --object-store"};
}

bool is_object_store_verb(std::string_view verb) {
    return verb.starts_with("object-store");
}

void operate_on_object_store(broker::RemoteStorage* storage, const cluster::ClusterState& state,
                             std::string_view verb, const JsonCallback& done) {
    if (storage == nullptr) return done(no_object_store(state));
    if (verb == "object-store") return done(object_store_document(storage->status()));
    if (verb == "object-store-reinitialize")
        return storage->reinitialize([done](const Status& status) {
            if (!status) return done(status.error());
            done(json_document({{"message", "the object store was reinitialized"}}));
        });
    if (verb == "object-store-take-back")
        return storage->take_back([done](const Status& status) {
            if (!status) return done(status.error());
            done(json_document({{"message", "this cluster owns the object store"}}));
        });
    if (verb == "object-store-release-earlier")
        return storage->release_earlier([done](const Result<std::size_t>& count) {
            if (!count) return done(count.error());
            done(json_document(
                {{"message",
                  fmt::format("deleted {} checkpoints of earlier generations", *count)}}));
        });
    if (verb == "object-store-checkpoint")
        return storage->request_checkpoint([done](const Result<cluster::Index>& index) {
            index ? done(json_document({{"index", *index}})) : done(index.error());
        });
    storage->check([done](const Result<std::string>& warning) {
        done(json_document({{"error", warning ? "" : warning.error().message},
                            {"warning", warning.value_or("")}}));
    });
}

void add_object_store_metrics(Exposition& out, const broker::RemoteStorage* storage) {
    const broker::RemoteStatus status =
        storage == nullptr ? broker::RemoteStatus() : storage->status();
    const auto one = [&](std::string_view name, std::string_view type, std::string_view help,
                         auto value) {
        out.family(name, type, help);
        if (storage != nullptr) out.sample({}, value);
    };
    const auto by_operation = [&](std::string_view name, std::string_view help, auto member) {
        out.family(name, kCounter, help);
        for (const broker::RemoteStatus::Requests& each : status.requests)
            out.sample({{"operation", each.operation}}, each.*member);
    };
    using Requests = broker::RemoteStatus::Requests;
    by_operation("walrus_object_store_requests_total",
                 "Number of requests of this broker to the object store, without their retries.",
                 &Requests::count);
    by_operation("walrus_object_store_request_errors_total",
                 "Number of requests to the object store that failed despite their retries.",
                 &Requests::errors);
    by_operation("walrus_object_store_transferred_bytes_total",
                 "Bytes that this broker has written to or read from the object store.",
                 &Requests::bytes);
    one("walrus_object_store_failing_activities", kGauge,
        "Number of this broker's uses of the object store, such as uploads or the cleanup, whose "
        "latest attempt has failed.",
        status.failures.size());
    one("walrus_object_store_corrupt_reads_total", kCounter,
        "Number of times that this broker found an object missing or corrupt.",
        status.corrupt_reads);
    one("walrus_object_store_upload_lag_bytes", kGauge,
        "Size of the sealed segments of tiered partitions that this broker leads and has not "
        "uploaded yet.",
        status.upload_lag_bytes);
    one("walrus_object_store_size_bytes", kGauge,
        "Size of the cluster's objects with records in the object store.", status.size_bytes);
    one("walrus_object_store_objects", kGauge,
        "Number of the cluster's objects with records in the object store.", status.objects);
    one("walrus_object_store_released_objects", kGauge,
        "Number of objects that only checkpoints need, or that wait for their deletion.",
        status.released_objects);
    one("walrus_object_store_last_checkpoint_timestamp_seconds", kGauge,
        "Unix time to which the newest checkpoint restores the cluster, or 0 if there is none.",
        status.last_checkpoint_ms / 1000);
    one("walrus_object_store_checkpoint_interval_seconds", kGauge,
        "Configured time between two checkpoints, or 0 if this broker takes none.",
        static_cast<double>(status.checkpoint_interval_ms) / 1000);
    add_backup_metrics(out, status, storage != nullptr);
}

}  // namespace walrus::node
