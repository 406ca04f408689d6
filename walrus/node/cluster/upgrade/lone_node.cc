#include "walrus/node/cluster/upgrade/lone_node.h"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/upgrade/group_offsets.h"
#include "walrus/node/cluster/upgrade/lone_catalogue.h"
#include "walrus/node/cluster/upgrade/lone_producers.h"
#include "walrus/records/batch_check.h"
#include "walrus/records/record_batch.h"
#include "walrus/wal/wal.h"

namespace walrus::node {
namespace {

constexpr std::string_view kDurability = "walrus.durability";
// Where a topic's records are follows from the class that it was made with.  Some
// directories have it under the other name, whether it was set or not.
constexpr std::string_view kMadeWithDurability = "walrus.made.with.durability";
constexpr std::string_view kOffsetsTopic = "offsets";

constexpr std::uint64_t kReadBytes = 1 << 20;
constexpr std::uint64_t kSmallLog = 4 << 20;  // Of the catalogue and the offsets.
constexpr std::uint64_t kMostTopics = 4'000'000;
// As large as segments usually are: what retention gives up later is a whole one.
constexpr std::uint64_t kPieceBytes = std::uint64_t{1} << 30;
constexpr std::uint64_t kMostPieces = 64;  // Of a partition: each costs a read.

std::string log_topic_name(const StoredTopic& topic, std::uint32_t partition) {
    constexpr std::size_t kMaxLogTopic = 255;
    std::string full = std::to_string(topic.id) + ":" + std::to_string(partition) + ":";
    full += topic.name.substr(0, kMaxLogTopic - std::min(full.size(), kMaxLogTopic));
    return full;
}

bool says(const StoredTopic& topic, std::string_view config) {
    return std::ranges::find(topic.configs, config, &StoredConfig::name) != topic.configs.end();
}

wal::DurabilityClass durability_of(const StoredTopic& topic) {
    for (const std::string_view name : {kMadeWithDurability, kDurability}) {
        const auto said = std::ranges::find(topic.configs, name, &StoredConfig::name);
        if (said == topic.configs.end()) continue;
        if (const auto found = wal::parse_durability_class(said->value)) return *found;
    }
    return wal::DurabilityClass::kDisk;
}

// Where the batch begins that holds the record; nothing: it cannot be read.
std::optional<Offset> batch_at(wal::Wal& log, const std::string& topic, Offset offset) {
    const Result<wal::RecordBatch> found = log.read_at(topic, offset, 1);
    if (!found || found->empty()) return {};
    return found->front().offset;
}

std::vector<Offset> bounds_of(wal::Wal& log, const LonePartition& partition) {
    if (partition.start == partition.end) return {};
    const Offset first = batch_at(log, partition.topic, partition.start).value_or(partition.start);
    const std::uint64_t records = partition.end - first;
    const std::uint64_t pieces =
        std::min({partition.size_bytes / kPieceBytes + 1, kMostPieces, records});
    std::vector<Offset> bounds = {first};
    for (std::uint64_t i = 1; i < pieces; ++i) {
        const auto cut = batch_at(log, partition.topic, first + records / pieces * i);
        if (cut && *cut > bounds.back()) bounds.push_back(*cut);
    }
    bounds.push_back(partition.end);
    return bounds;
}

class Reader {
public:
    explicit Reader(const LoneOptions& options) : options_(options) {
        wal::Options seams;
        seams.env = options.env;
        common_ = wal::with_real_seams(std::move(seams));
        common_.backend = options.backend;
        common_.allow_uring = options.allow_uring;
        common_.quick_start = true;
    }

    Result<LoneNode> read() {
        LoneNode node;
        const auto catalogue = read_catalogue_log();
        if (!catalogue) return catalogue.error();
        node.cluster_id = catalogue->cluster_id;
        node.next_topic_id = catalogue->next_topic_id;
        node.next_producer_id = catalogue->next_producer_id;
        for (const auto& [id, topic] : catalogue->topics)
            WALRUS_RETURN_IF_ERROR(keep_everything(topic));
        // A look at what has expired that had begun before is over with this one.
        for (const auto& log : logs_) {
            if (log == nullptr) continue;
            const Result<std::uint64_t> looked = log->run_retention();
            if (!looked) return looked.error();
        }
        for (const auto& [id, topic] : catalogue->topics) {
            Result<LoneTopic> found = read_topic(topic);
            if (!found) return std::move(found).error();
            node.topics.push_back(*std::move(found));
        }
        for (const auto& log : logs_)
            if (log != nullptr) WALRUS_RETURN_IF_ERROR(log->close());
        WALRUS_RETURN_IF_ERROR(read_groups(node));
        return node;
    }

private:
    wal::Options small_log(const std::string& directory) const {
        wal::Options options = common_;
        options.data_dir = env::join_path(options_.directory, directory);
        options.file_size = options.ring_size = kSmallLog;
        options.read_ahead_bytes = kReadBytes;
        options.limits.max_record_bytes = options.limits.max_batch_bytes = kSmallLog / 4;
        options.limits.max_outstanding_bytes = kSmallLog;
        return options;
    }

    Result<LoneCatalogue> read_catalogue_log() const {
        auto log = wal::Wal::open(small_log("user_data/meta"));
        if (!log) return std::move(log).error();
        Result<LoneCatalogue> catalogue = read_catalogue(**log);
        WALRUS_RETURN_IF_ERROR((*log)->close());
        return catalogue;
    }

    // The log of a class, opened when it is asked for first.
    Result<wal::Wal*> log_of(wal::DurabilityClass durability) {
        std::unique_ptr<wal::Wal>& log = logs_[static_cast<std::size_t>(durability)];
        if (log != nullptr) return log.get();
        wal::Options options = common_;
        options.data_dir = env::join_path(
            options_.directory, "user_data/" + std::string(wal::durability_class_name(durability)));
        options.durability = durability;
        options.file_size = options_.file_size_bytes;
        options.ring_size = options_.ring_size_bytes;
        options.limits.max_record_bytes = options.limits.max_batch_bytes =
            std::min(options.ring_size, options.file_size) / 4;
        options.limits.max_outstanding_bytes = options.ring_size;
        options.limits.max_topics = kMostTopics;
        auto opened = wal::Wal::open(std::move(options));
        if (!opened) return std::move(opened).error();
        log = *std::move(opened);
        return log.get();
    }

    // What a topic's own retention says is written down in its log.
    Status keep_everything(const StoredTopic& topic) {
        const auto log = log_of(durability_of(topic));
        if (!log) return log.error();
        const bool has_own = std::ranges::any_of(topic.configs, [](const StoredConfig& config) {
            return config.name.starts_with("retention.");
        });
        for (std::uint32_t i = 0; has_own && i < topic.partitions; ++i) {
            const Status kept = (*log)->set_retention(log_topic_name(topic, i), {});
            if (!kept && kept.error().code != Errc::kNotFound) return kept;
        }
        return {};
    }

    Result<LoneTopic> read_topic(const StoredTopic& topic) {
        LoneTopic found{.id = topic.id, .name = topic.name, .durability = durability_of(topic)};
        const bool is_told_apart = says(topic, kMadeWithDurability);
        for (const StoredConfig& config : topic.configs)
            if (config.name != kMadeWithDurability)
                found.configs.push_back(
                    {config.name, config.value, config.name == kDurability && !is_told_apart});
        const auto log = log_of(found.durability);
        if (!log) return log.error();
        for (std::uint32_t i = 0; i < topic.partitions; ++i) {
            Result<LonePartition> partition = read_partition(**log, topic, i);
            if (!partition) return std::move(partition).error();
            found.partitions.push_back(*std::move(partition));
        }
        return found;
    }

    // Its log has it from its first batch on.
    Result<LonePartition> read_partition(wal::Wal& log, const StoredTopic& topic,
                                         std::uint32_t index) const {
        LonePartition found{.topic = log_topic_name(topic, index)};
        const Result<wal::TopicInfo> info = log.topic(found.topic);
        if (!info && info.error().code != Errc::kNotFound) return info.error();
        if (info) {
            found.start = info->log_start_offset;
            found.end = info->log_end_offset;
            found.size_bytes = info->size_bytes;
        }
        LoneProducers known =
            read_producers(*common_.env, env::join_path(options_.directory, "user_data/producers"),
                           topic.id, index, found.end);
        found.times = std::move(known.times);
        WALRUS_RETURN_IF_ERROR(replay(log, std::max(known.upto, found.start), found, known.table));
        found.producers = known.table.encode();
        found.bounds = bounds_of(log, found);
        return found;
    }

    // A damaged batch must not keep the partition from being used: reads of it will say so.
    static Status replay(wal::Wal& log, Offset from, LonePartition& partition,
                         cluster::ProducerTable& producers) {
        while (from < partition.end) {
            const Result<wal::RecordBatch> batch = log.read_at(partition.topic, from, kReadBytes);
            if (!batch && batch.error().code != Errc::kCorruption) return batch.error();
            if (!batch) {
                walrus::log(LogLevel::kError,
                            "partition " + partition.topic +
                                ": producer state could be recovered only up to offset " +
                                std::to_string(from.value) + ": " + batch.error().to_string());
                return {};
            }
            for (const wal::Record& record : *batch) {
                const auto view = records::RecordBatchView::parse(record.data);
                if (!view) continue;
                producers.record(records::stamp_of(*view), record.count, record.offset);
                partition.times.add(record.offset, record.offset + record.count, record.data.size(),
                                    view->max_timestamp());
            }
            from = batch->end_offset();
        }
        return {};
    }

    // What groups have read, and who is in them.
    Status read_groups(LoneNode& node) const {
        const std::string directory = env::join_path(options_.directory, "offsets");
        const auto names = common_.env->list(directory);
        if (!names && names.error().code == Errc::kNotFound) return {};
        if (!names) return names.error();
        wal::Options options = small_log("offsets");
        options.shards = 1;
        auto log = wal::Wal::open(std::move(options));
        if (!log) return std::move(log).error();
        broker::GroupOffsets offsets;
        WALRUS_RETURN_IF_ERROR(replay_offsets(**log, directory, offsets));
        for (const auto& [group, positions] : offsets.groups)
            for (const auto& [place, committed] : positions)
                node.offsets.push_back({group, {place.first, place.second, committed}});
        node.groups.insert(offsets.images.begin(), offsets.images.end());
        return (*log)->close();
    }

    static Status replay_offsets(wal::Wal& log, const std::string& directory,
                                 broker::GroupOffsets& offsets) {
        const Result<wal::TopicInfo> topic = log.topic(kOffsetsTopic);
        if (!topic && topic.error().code == Errc::kNotFound) return {};
        if (!topic) return topic.error();
        for (Offset at = topic->log_start_offset; at < topic->log_end_offset;) {
            const Result<wal::RecordBatch> batch = log.read_at(kOffsetsTopic, at, kReadBytes);
            if (!batch) return batch.error();
            for (const wal::Record& stored : *batch) {
                const auto record = broker::decode_offset_record(stored.data);
                if (!record)
                    return Error{record.error().code, directory + ": record " +
                                                          std::to_string(stored.offset.value) +
                                                          ": " + record.error().message};
                offsets.apply(*record);
            }
            at = batch->end_offset();
        }
        return {};
    }

    const LoneOptions options_;
    wal::Options common_;
    std::array<std::unique_ptr<wal::Wal>, 4> logs_;  // By class.
};

}  // namespace

Result<LoneNode> read_lone_node(const LoneOptions& options) {
    return Reader(options).read();
}

}  // namespace walrus::node
