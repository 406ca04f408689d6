#include "walrus/broker/share/dead_letters.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/share/batch_run.h"
#include "walrus/records/batch_copy.h"
#include "walrus/records/record_batch_builder.h"
#include "walrus/records/record_reader.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kDeadLetterBatchBytes = 256 << 10;
constexpr std::string_view kDeadLetterHeaders = "__dlq.errors.";

// Finds the records of a run by ascending offsets.
class RecordFinder {
public:
    explicit RecordFinder(const BatchRun& run) : run_(run) {}

    // Returns null if a compaction or retention has removed the record.
    Result<const records::Record*> find(Offset offset) {
        const BatchRun::Batch* const batch = run_.find(offset);
        if (batch == nullptr || batch->size_bytes == 0 || offset < batch->base) return nullptr;
        if (std::exchange(batch_, batch) != batch) {
            const auto view = records::RecordBatchView::parse_only(as_bytes(run_.bytes_of(*batch)));
            auto opened = view ? records::RecordReader::open(*view) : view.error();
            if (!opened) return opened.error();
            reader_.emplace(*std::move(opened)).begin_at(client_offset(offset));
            record_.offset = -1;
        }
        while (reader_ && record_.offset < client_offset(offset)) {
            const Result<bool> has_record = reader_->next(record_);
            if (!has_record) return has_record.error();
            if (!*has_record) return nullptr;
        }
        return record_.offset == client_offset(offset) ? &record_ : nullptr;
    }

private:
    const BatchRun& run_;
    const BatchRun::Batch* batch_ = nullptr;
    std::optional<records::RecordReader> reader_;
    records::Record record_;
};

class DeadLetterWrite : public std::enable_shared_from_this<DeadLetterWrite> {
public:
    DeadLetterWrite(ShareContext& context, DeadLetterJob job, OffsetCallback done)
        : context_(context), core_(context.core), job_(std::move(job)), done_(std::move(done)) {}

    void start() {
        const std::string& name = job_.config.dead_letter_topic;
        if (core_.find(name, 0) == nullptr && context_.options().creates_dead_letter_topics)
            return context_.broker.create_topic(
                {.name = name, .configs = {{std::string(kDeadLetterTargetConfig), "true"}}}, false,
                [self = shared_from_this()](const Status& created) {
                    if (self->is_open()) created ? self->read() : self->done_(created.error());
                });
        read();
    }

private:
    bool is_open() const { return !alive_.expired() && context_.is_open(); }

    // The source's index selects the partition, so that its dead letters keep their order.
    Result<const cluster::Topic*> target() const {
        const std::string& name = job_.config.dead_letter_topic;
        std::int32_t index = job_.source->place().index;
        if (context_.broker.find(name, index) == nullptr) {
            std::int32_t count = 0;
            while (context_.broker.find(name, count) != nullptr) ++count;
            index %= std::max(count, 1);
        }
        const cluster::Topic* const topic = core_.find(name, index);
        if (topic == nullptr)
            return Error{Errc::kNotFound,
                         fmt::format("the topic does not exist; create it with {}=true",
                                     kDeadLetterTargetConfig)};
        if (core_.configs.setting(topic->config, kDeadLetterTargetConfig) != "true")
            return Error{Errc::kNotFound, fmt::format("the topic lacks the config {}=true",
                                                      kDeadLetterTargetConfig)};
        if (core_.configs.is_compacted(topic->config))
            return Error{Errc::kNotFound, "the topic is compacted; set cleanup.policy=delete"};
        return topic;
    }

    void read() {
        const cluster::Topic* const source = core_.topic(job_.source->place().topic);
        if (const auto found = target(); !found) return done_(found.error());
        if (source == nullptr) return done_(no_topic(job_.source->place().name));
        const Offset from = job_.records.front().from;
        if (from < source->log_start_offset()) return append({}, source->log_start_offset());
        job_.source->read(from, kDeadLetterBatchBytes, false,
                          [self = shared_from_this(), from](const FetchedBatches& fetched) {
                              if (!self->is_open()) return;
                              const auto run = fetched.status ? BatchRun::of(from, false, fetched)
                                                              : fetched.status.error();
                              run ? self->append(**run, fetched.end) : self->done_(run.error());
                          });
    }

    void add_letter(records::RecordBatchBuilder& builder, const records::Record* original,
                    const DeadRecords& dead, Offset offset) const {
        const PartitionPlace& place = job_.source->place();
        const std::vector<std::pair<std::string, std::string>> facts = {
            {"__dlq.errors.topic", place.name},
            {"__dlq.errors.partition", std::to_string(place.index)},
            {"__dlq.errors.offset", std::to_string(offset.value)},
            {"__dlq.errors.group", job_.group},
            {"__dlq.errors.delivery.count", std::to_string(dead.deliveries)},
            {"__dlq.errors.message", dead.cause == cluster::RecordState::kRejected
                                         ? "Offset rejected by client."
                                         : "Offset delivery count exceeded the threshold."}};
        records::Record letter = original == nullptr ? records::Record() : *original;
        letter.timestamp_ms = static_cast<std::int64_t>(core_.loop.wall_ms());
        if (!job_.config.copies_dead_records) letter.key = letter.value = std::nullopt;
        std::erase_if(letter.headers, [](const records::RecordHeader& header) {
            return header.key.starts_with(kDeadLetterHeaders);
        });
        for (const auto& [name, value] : facts) letter.headers.push_back({name, as_bytes(value)});
        builder.add(letter);
    }

    // Builds a batch of up to `max_records` letters before `end`, and lowers `end` to their end.
    Result<cluster::Batch> build(const BatchRun& run, Offset& end, std::int32_t max_records) const {
        records::RecordBatchBuilder builder;
        RecordFinder finder(run);
        for (const DeadRecords& dead : job_.records) {
            for (Offset at = dead.from; at < std::min(dead.end, end); at = at + 1) {
                const auto original = finder.find(at);
                if (!original) return original.error();
                add_letter(builder, *original, dead, at);
                if (builder.record_count() == max_records ||
                    builder.size_bytes() >= kDeadLetterBatchBytes)
                    end = at + 1;
            }
        }
        end = std::min(end, job_.records.back().end);
        const auto count = static_cast<std::uint32_t>(builder.record_count());
        if (count == 0) return Error{Errc::kBusy, "the record cannot be read yet"};
        return cluster::Batch{.records = count, .data = Payload(std::move(builder).finish())};
    }

    void append(const BatchRun& run, Offset end) {
        const Result<const cluster::Topic*> topic = target();
        if (!topic) return done_(topic.error());
        const std::uint64_t max_bytes = core_.max_batch_bytes(*topic);
        const std::uint64_t per_segment = (*topic)->config.limits.max_records;
        Result<cluster::Batch> batch = build(
            run, end, static_cast<std::int32_t>(std::min<std::uint64_t>(per_segment, INT32_MAX)));
        while (batch && batch->records > 1 && batch->data.size() > max_bytes)
            batch = build(run, end, static_cast<std::int32_t>(batch->records / 2));
        if (!batch) return done_(batch.error());
        // The record may have fitted into its own topic only because it was compressed.
        if (batch->data.size() > max_bytes)
            batch->data = Payload(
                records::compressed(std::string(batch->data.text()), records::Compression::kZstd));
        if (batch->data.size() > max_bytes)
            return done_(Error{Errc::kTooLarge,
                               fmt::format("a dead letter has {} bytes, so raise the topic's "
                                           "max.message.bytes from {}",
                                           batch->data.size(), max_bytes)});
        const auto on_result = [self = shared_from_this(), end](const AppendResult& result) {
            if (!self->is_open()) return;
            if (result.outcome == AppendOutcome::kAppended) return self->done_(end);
            self->done_(result.status ? Error{Errc::kIo, "the append failed"}
                                      : result.status.error());
        };
        const cluster::NodeId leader = core_.leader_of(**topic);
        ClusterPartitionView* const local = context_.find_partition((*topic)->id);
        if (leader == cluster::kNobody || local == nullptr)
            return done_(Error{Errc::kNotLeader, "its partition has no leader"});
        if (leader == core_.self()) return local->append(*std::move(batch), on_result);
        core_.member->call(
            leader, encode_call(AppendCall{(*topic)->id, *std::move(batch)}),
            core_.options.call_timeout_ms,
            [on_result](const Result<std::string>& bytes) { on_result(append_answer(bytes)); });
    }

    ShareContext& context_;
    Core& core_;
    const std::weak_ptr<const void> alive_ = core_.alive;
    const DeadLetterJob job_;
    const OffsetCallback done_;
};

}  // namespace

void write_dead_letters(ShareContext& context, DeadLetterJob job, OffsetCallback done) {
    std::make_shared<DeadLetterWrite>(context, std::move(job), std::move(done))->start();
}

}  // namespace walrus::broker
