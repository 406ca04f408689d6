// Compacts a generated log in several rounds and compares each result with a simple model.
//
// The input decides the records, their batches, the gaps between them and each round's plan.
#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/broker/compaction/test_sieve.h"
#include "walrus/records/batch_check.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {
namespace {

constexpr std::size_t kMaxRounds = 4;
constexpr std::uint64_t kLongGapOffsets = 37'000;

// Hands out the input one byte at a time, and zeros after its end.
class Input {
public:
    explicit Input(Bytes bytes) : bytes_(bytes) {}

    bool empty() const { return bytes_.empty(); }
    std::uint64_t below(std::uint64_t limit) {
        if (bytes_.empty()) return 0;
        const auto value = static_cast<std::uint64_t>(bytes_.front());
        bytes_ = bytes_.subspan(1);
        return value % limit;
    }

private:
    Bytes bytes_;
};

struct ModelRecord {
    std::int64_t timestamp_ms = 0;
    std::optional<std::string> key;
    std::optional<std::string> value;
    std::size_t headers = 0;

    bool operator==(const ModelRecord&) const = default;
};
using Model = std::map<Offset, ModelRecord>;

struct Log {
    StoredBatches batches;
    Model model;
    Offset start;
    Offset clean_end;
    Offset end;
};

std::optional<Bytes> view_of(const std::optional<std::string>& text) {
    return text ? std::optional(as_bytes(*text)) : std::nullopt;
}

std::optional<std::string> copy_of(const std::optional<Bytes>& bytes) {
    return bytes ? std::optional(std::string(as_text(*bytes))) : std::nullopt;
}

ModelRecord random_record(Input& input) {
    ModelRecord record;
    record.timestamp_ms = static_cast<std::int64_t>(input.below(256)) - 1;
    if (const std::uint64_t key = input.below(12); key > 0) record.key = std::string(key - 1, 'k');
    if (const std::uint64_t size = input.below(8); size > 0)
        record.value = std::string(size == 7 ? 30'000 : size - 1, 'v');
    record.headers = input.below(3);
    return record;
}

// A skipped range stands for an aborted transaction, which the sieve never sees.
void append_batch(Log& log, Input& input) {
    if (input.below(4) == 0) log.end = log.end + input.below(8) * kLongGapOffsets;
    const Offset base = log.end;
    const bool has_append_time = input.below(4) == 0;
    const auto append_time_ms = static_cast<std::int64_t>(input.below(4));
    records::RecordBatchBuilder builder;
    for (std::uint64_t count = 1 + input.below(6); count > 0; --count) {
        ModelRecord record = random_record(input);
        records::Record built;
        built.timestamp_ms = record.timestamp_ms;
        built.key = view_of(record.key);
        built.value = view_of(record.value);
        const std::vector<records::RecordHeader> headers(record.headers, {.key = "header"});
        built.headers = headers;
        builder.add(built);
        if (has_append_time) record.timestamp_ms = append_time_ms;
        log.model.emplace(log.end, std::move(record));
        log.end = log.end + 1;
    }
    std::string batch = records::compressed(std::move(builder).finish(),
                                            static_cast<records::Compression>(input.below(5)));
    if (has_append_time)
        records::set_append_time(std::as_writable_bytes(std::span(batch)), append_time_ms);
    log.batches.emplace(base, std::move(batch));
}

// Applies the finished plan to the model.
void compact_model(Model& model, const CompactionPlan& plan) {
    std::map<std::string, Offset> latest;
    for (const auto& [offset, record] : model)
        if (record.key && offset < plan.end) latest[*record.key] = offset;
    std::erase_if(model, [&](const auto& entry) {
        const auto& [offset, record] = entry;
        if (offset < plan.start) return true;
        if (offset >= plan.end || !record.key) return false;
        return latest.at(*record.key) != offset || (!record.value && offset < plan.tombstones_from);
    });
}

// Reads the log as a consumer does.
Model read_log(const Log& log) {
    Model found;
    for (const auto& [base, stored] : log.batches) {
        std::string batch = stored;
        records::place_batch(std::as_writable_bytes(std::span(batch)),
                             static_cast<std::int64_t>(base.value), 0);
        const auto view = records::RecordBatchView::parse_only(as_bytes(batch));
        WALRUS_ASSERT(view.has_value());
        const auto collect = [&](const records::Record& record) {
            const ModelRecord read{record.timestamp_ms, copy_of(record.key), copy_of(record.value),
                                   record.headers.size()};
            const Offset offset{static_cast<std::uint64_t>(record.offset)};
            WALRUS_ASSERT(found.empty() || found.rbegin()->first < offset);
            found.emplace(offset, read);
        };
        WALRUS_ASSERT(records::for_each_record(*view, 0, collect).has_value());
    }
    return found;
}

void compact(Log& log, Input& input) {
    const CompactionPlan wanted{.start = log.start,
                                .dirty = log.clean_end,
                                .end = log.end,
                                .tombstones_from = input.below(2) == 0 ? Offset{} : log.clean_end,
                                .surplus_bytes = input.below(4) == 0 ? 4 * input.below(256) : 0};
    const std::uint64_t max_key_bytes = 4 * input.below(256);
    const std::uint64_t period_ms = 50 * input.below(3);
    KeySieve sieve(wanted, KeyMemory(max_key_bytes), period_ms, input.below(256));
    const CompactionPlan& plan = sieve.plan();
    WALRUS_ASSERT(run_passes(sieve, log.batches).has_value());
    const std::vector<records::Batch> output = sieve.take();
    WALRUS_ASSERT(wanted.start <= plan.start && plan.start < plan.end && plan.end <= wanted.end);
    WALRUS_ASSERT(wanted.surplus_bytes > 0 || plan.start == wanted.start);

    // The output must cover [plan.start, plan.end) exactly, with batches that can be restored.
    log.batches.erase(log.batches.begin(), log.batches.lower_bound(plan.end));
    Offset next = plan.start;
    for (const records::Batch& batch : output) {
        const auto checked =
            records::check_batch(as_bytes(batch.data.text()), UINT64_MAX, records::Gaps::kTaken);
        WALRUS_ASSERT(checked.has_value() && checked->records == batch.records);
        WALRUS_ASSERT(batch.records <= records::SparseWriter::kMostOffsets);
        log.batches.emplace(next, batch.data.text());
        next = next + batch.records;
    }
    WALRUS_ASSERT(next == plan.end);
    log.start = plan.start;
    log.clean_end = plan.end;
    compact_model(log.model, plan);
    WALRUS_ASSERT(read_log(log) == log.model);
}

}  // namespace
}  // namespace walrus::broker

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    walrus::broker::Input input(std::as_bytes(std::span(data, size)));
    walrus::broker::Log log;
    for (std::size_t round = 0; round < walrus::broker::kMaxRounds && !input.empty(); ++round) {
        for (std::uint64_t count = 1 + input.below(8); count > 0; --count)
            walrus::broker::append_batch(log, input);
        walrus::broker::compact(log, input);
    }
    return 0;
}
