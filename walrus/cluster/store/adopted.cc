#include "walrus/cluster/store/adopted.h"

#include <algorithm>
#include <utility>

#include "walrus/env/env.h"
#include "walrus/env/whole_file.h"

namespace walrus::replica_store {
namespace {

constexpr const char* kClaimsFile = "adopted";
// Nothing is appended but what gives records up.
constexpr std::uint64_t kRingBytes = 256 << 10;

// The last part of its name: a log is opened as it was written.
wal::DurabilityClass class_of(const std::string& log) {
    const auto named = wal::parse_durability_class(log.substr(log.rfind('/') + 1));
    return named ? *named : wal::DurabilityClass::kDisk;
}

// A directory a line.

}  // namespace

Status AdoptedLogs::open(const AdoptedStretch& stretch) {
    std::unique_ptr<wal::Wal>& log = logs_[stretch.log];
    if (log == nullptr) {
        wal::Options options = common_;
        options.data_dir = env::join_path(directory_, stretch.log);
        options.durability = class_of(stretch.log);
        options.shards = 0;  // As stored.
        options.ring_size = kRingBytes;
        options.limits.max_record_bytes = options.limits.max_batch_bytes =
            std::min(kRingBytes, options.file_size) / 4;
        options.limits.max_outstanding_bytes = kRingBytes;
        options.retention = {};  // The cluster says what goes.
        auto opened = wal::Wal::open(std::move(options));
        if (!opened) return std::move(opened).error();
        log = *std::move(opened);
    }
    const auto topic = log->topic(stretch.topic);
    if (topic && topic->log_end_offset >= stretch.first + stretch.end.length) return {};
    return Error{Errc::kCorruption, env::join_path(directory_, stretch.log) + ": topic " +
                                        stretch.topic + " has lost records"};
}

Result<Found> AdoptedLogs::read(const ReadPlan& plan, bool recent) const {
    const AdoptedStretch& stretch = *plan.adopted;
    wal::Wal& log = *logs_.at(stretch.log);
    const Offset end = stretch.first + stretch.end.length;
    const Offset wanted = stretch.first + plan.first;
    const Offset at = std::max(wanted, stretch.kept);
    const Error nothing{Errc::kOutOfRange, "replica store: no batch begins at " +
                                               std::to_string(plan.first) + " of " + stretch.topic};
    if (wanted >= end) return nothing;
    auto read = recent ? log.read_recent(stretch.topic, at, plan.max_bytes)
                       : log.read_at(stretch.topic, at, plan.max_bytes);
    if (!read) return std::move(read).error();
    const auto page = std::make_shared<const wal::RecordBatch>(*std::move(read));
    if (page->empty() || (!plan.containing && page->front().offset != wanted)) return nothing;
    Found found{.first = page->front().offset - stretch.first, .prev_chain = records::kUnchained};
    for (const wal::Record& record : *page) {
        if (record.offset >= end) break;
        const std::string_view data = as_text(record.data);
        cluster::Batch& batch = found.batches.emplace_back();
        batch.records = record.count;
        if (stamp_of_ != nullptr) batch.producer = stamp_of_(data);
        // Whoever makes a copy of all of it knows by this what came before.
        if (record.offset == stretch.first) batch.preamble = Payload(stretch.producers);
        batch.data = Payload(page, data);
    }
    found.next = {.length = found.first};
    for (const cluster::Batch& batch : found.batches) found.next.length += batch.records;
    return found;
}

Status AdoptedLogs::release(const NeededTopics& needed) const {
    for (const auto& [name, log] : logs_) {
        for (const wal::TopicInfo& topic : log->topics()) {
            const auto found = needed.find({name, topic.name});
            const bool is_needed = found != needed.end();
            if (is_needed && found->second <= topic.log_start_offset) continue;
            WALRUS_RETURN_IF_ERROR(is_needed ? log->truncate_head(topic.name, found->second)
                                             : log->delete_topic(topic.name));
        }
    }
    return {};
}

Status AdoptedLogs::close() {
    Status first;
    for (const auto& [name, log] : logs_)
        if (Status closed = log->close(); !closed && first) first = std::move(closed);
    return first;
}

// --- whose they are ---

Status AdoptedLogs::claim(const std::string& store,
                          const std::vector<std::string>& directories) const {
    std::string text;
    for (const std::string& each : directories) text += each + "\n";
    return env::replace_whole(*common_.env, store, kClaimsFile, text);
}

Status AdoptedLogs::remove_unneeded(const std::string& store) const {
    const std::string path = env::join_path(store, kClaimsFile);
    const Result<std::string> text = env::read_or_empty(*common_.env, path);
    if (!text) return text.error();
    if (text->empty()) return {};
    std::vector<std::string> needed;
    std::size_t claimed = 0;
    for (std::size_t at = 0, end = 0; (end = text->find('\n', at)) != std::string::npos;
         at = end + 1) {
        const std::string directory = text->substr(at, end - at);
        ++claimed;
        if (logs_.contains(directory))
            needed.push_back(directory);
        else
            WALRUS_RETURN_IF_ERROR(
                env::remove_files(*common_.env, env::join_path(directory_, directory)));
    }
    if (needed.size() == claimed) return {};
    return needed.empty() ? common_.env->remove(path) : claim(store, needed);
}

}  // namespace walrus::replica_store
