#include "walrus/node/remote/checkpoint_listing.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "walrus/broker/remote/checkpoint_reader.h"
#include "walrus/broker/remote/extent_damage.h"
#include "walrus/broker/remote/upkeep/checkpoint_expiry.h"
#include "walrus/cluster/metadata/topics/partition_names.h"
#include "walrus/node/admin/admin_json.h"

namespace walrus::node {
namespace {

using Json = nlohmann::ordered_json;

struct CheckpointTotals {
    std::uint64_t partitions = 0;
    std::uint64_t offsets = 0;
    std::uint64_t size_bytes = 0;

    void add(const broker::CheckpointPartition& partition) {
        ++partitions;
        offsets += partition.end - partition.start;
        for (const broker::CheckpointExtent& each : partition.extents)
            size_bytes += each.extent.size_bytes();
    }
};

// Describes a checkpoint.  If `topic` is not empty, the totals count only that topic.
Result<Json> checkpoint_json(objectstore::ObjectStore& store, broker::CheckpointId id,
                             const std::string& topic, bool lists_topics) {
    const Result<broker::Manifest> manifest = broker::read_manifest(store, id);
    if (!manifest) return manifest.error();
    CheckpointTotals all;
    std::map<std::string, CheckpointTotals> topics;
    const auto count = [&](const broker::CheckpointEntry& entry) {
        const auto* const partition = std::get_if<broker::CheckpointPartition>(&entry);
        if (partition == nullptr) return;
        const auto name = cluster::parse_cluster_topic(partition->name);
        if (!name || (!topic.empty() && name->topic != topic)) return;
        all.add(*partition);
        if (lists_topics) topics[std::string(name->topic)].add(*partition);
    };
    // A manifest of format 1 has no totals.
    if (lists_topics || !topic.empty() || manifest->partition_count == 0) {
        WALRUS_RETURN_IF_ERROR(broker::for_each_entry(store, *manifest, count));
    } else {
        all = {.partitions = manifest->partition_count, .size_bytes = manifest->size_bytes};
    }
    Json json = manifest_json(*manifest);
    json["partitions"] = all.partitions;
    json["size_bytes"] = all.size_bytes;
    if (!topic.empty()) json["offsets"] = all.offsets;
    if (lists_topics) json["topics"] = Json::array();
    for (const auto& [name, totals] : topics)
        json["topics"].push_back({{"topic", name},
                                  {"partitions", totals.partitions},
                                  {"offsets", totals.offsets},
                                  {"size_bytes", totals.size_bytes}});
    return json;
}

// Like checkpoint_json(), but a checkpoint that cannot be decoded gets the state "unreadable".
// kNotFound: the checkpoint has just expired.
Result<Json> checkpoint_or_damage(const CheckpointSource& source, broker::CheckpointId id,
                                  const std::string& topic, bool lists_topics) {
    Result<Json> json = checkpoint_json(source.store, id, topic, lists_topics);
    if (json) return json;
    if (!broker::is_damage(json.error()) && json.error().code != Errc::kUnsupported)
        return store_unavailable(json.error());
    if (const auto found = source.find(id); !found) return found.error();
    return Json{{"name", broker::remote_name(id)},
                {"state", "unreadable"},
                {"error", json.error().message}};
}

// Only one job at a time uses it.
struct CheckpointList {
    CheckpointSource source;
    std::string topic;
    std::vector<broker::CheckpointId> ids;
    JsonList rows{"checkpoints"};
};

void list_from(const BucketOperationPtr& operation, const std::shared_ptr<CheckpointList>& list,
               std::size_t number) {
    operation->progress = {number, list->ids.size()};
    if (number == list->ids.size()) return operation->finish(list->rows.take());
    const auto add_row = [list, number]() -> Result<std::size_t> {
        const auto row = checkpoint_or_damage(list->source, list->ids[number], list->topic, false);
        if (!row && row.error().code != Errc::kNotFound) return row.error();
        if (row && (list->topic.empty() || row->contains("error") || row->at("partitions") != 0))
            list->rows.add(*row);
        return number + 1;
    };
    operation->run(add_row, [=](std::size_t next) { list_from(operation, list, next); });
}

}  // namespace

Error store_unavailable(const Error& cause) {
    return {Errc::kClosed, cause.message};
}

Result<std::vector<broker::CheckpointId>> CheckpointSource::list() const {
    auto ids = broker::list_checkpoints(store);
    if (!ids) return store_unavailable(ids.error());
    const broker::KeptCheckpoints kept = broker::parse_cleanup_text(generation, cleanup_text);
    std::erase_if(*ids, [&](broker::CheckpointId id) { return kept.has_expired(generation, id); });
    // A directory that is not mounted has empty listings.
    const Result<std::uint32_t> last = broker::last_generation(store);
    if (!last) return store_unavailable(last.error());
    if (*last >= generation) return ids;
    return Error{Errc::kClosed,
                 fmt::format("cannot list the checkpoints: {} lacks the cluster's generation {}; "
                             "correct object_store, or mount the directory",
                             store.url(), generation)};
}

Result<broker::CheckpointId> CheckpointSource::find(
    std::optional<broker::CheckpointId> wanted) const {
    const auto ids = list();
    if (!ids) return ids.error();
    if (ids->empty())
        return Error{Errc::kNotFound,
                     fmt::format("{} has no checkpoint; `walrus-cli cluster checkpoint` takes one",
                                 store.url())};
    // A later generation belongs to the cluster that has fenced this one.
    const auto later = std::ranges::upper_bound(*ids, generation, {}, cluster::generation_of);
    const broker::CheckpointId id =
        wanted.value_or(later == ids->begin() ? ids->back() : *std::prev(later));
    if (std::ranges::binary_search(*ids, id)) return id;
    return Error{Errc::kNotFound,
                 fmt::format("{} has no checkpoint {}, which may have expired; see `walrus-cli "
                             "checkpoints list`",
                             store.url(), broker::remote_name(id))};
}

Json manifest_json(const broker::Manifest& manifest) {
    Json incomplete = Json::array();
    for (const broker::IncompletePartition& each : manifest.incomplete)
        incomplete.push_back({{"partition", each.name}, {"reason", each.reason}});
    return {{"name", broker::remote_name(manifest.id)},
            {"time_ms", manifest.wall_ms},
            {"state", manifest.incomplete_count == 0 ? "complete" : "partial"},
            {"incomplete_partitions", manifest.incomplete_count},
            {"incomplete", std::move(incomplete)}};
}

void describe_checkpoints(const BucketOperationPtr& operation, const CheckpointSource& source,
                          const std::string& topic) {
    operation->run([source] { return source.list(); },
                   [=](std::vector<broker::CheckpointId> ids) {
                       CheckpointList list{source, topic, std::move(ids)};
                       list_from(operation, std::make_shared<CheckpointList>(std::move(list)), 0);
                   });
}

Result<std::string> describe_checkpoint(const CheckpointSource& source,
                                        std::optional<broker::CheckpointId> wanted) {
    const Result<broker::CheckpointId> id = source.find(wanted);
    if (!id) return id.error();
    const Result<Json> json = checkpoint_or_damage(source, *id, "", true);
    if (!json) return json.error();
    return json_document(*json);
}

}  // namespace walrus::node
