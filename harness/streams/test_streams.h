// MemoryStreams: partitions in memory, which tests of the checker fill with sound or faulty
// records.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "harness/driver/streams.h"
#include "harness/workload/payload.h"

namespace walrus::harness {

struct StoredRecord {
    std::string key;
    std::string value;
    std::string stamp;
};

// Supports scan() only.  Tests fill `partitions` directly.
class MemoryStreams : public Streams {
public:
    // Appends an intact record of the run `run_id`.
    void append(std::uint64_t run_id, std::uint32_t partition, std::uint32_t producer,
                std::uint64_t sequence) {
        StoredRecord record{.key = "key", .value = std::to_string(sequence), .stamp = ""};
        record.stamp = as_text(encode_stamp(
            {.run_tag = run_tag_of(run_id),
             .producer = producer,
             .sequence = sequence,
             .checksum = record_checksum(as_bytes(record.key), as_bytes(record.value))}));
        partitions[partition].push_back(std::move(record));
    }

    Result<ScanOutcome> scan(const TopicSet& topics,
                             const std::function<void(const IncomingRecord&)>& visit) override {
        for (const auto& [partition, records] : partitions) {
            for (auto offset = topics.start_offsets[partition]; offset < std::ssize(records);
                 ++offset) {
                const StoredRecord& record = records[static_cast<std::size_t>(offset)];
                visit({.partition = partition,
                       .offset = offset,
                       .key = as_bytes(record.key),
                       .value = as_bytes(record.value),
                       .stamp = as_bytes(record.stamp)});
            }
        }
        return ScanOutcome{.truncated = is_truncated};
    }

    Result<TopicFacts> inspect(const std::string&) override { return unsupported(); }
    Result<TopicSet> open_topics(const TopicPlan&) override { return unsupported(); }
    Result<std::vector<pid_t>> client_processes() override { return std::vector<pid_t>(); }
    Settings client_settings() const override { return {}; }
    Result<std::vector<std::int64_t>> end_offsets(const TopicSet&) override {
        return unsupported();
    }
    Result<std::vector<std::int64_t>> committed_offsets(const TopicSet&, const std::string&,
                                                        std::uint64_t) override {
        return unsupported();
    }
    Result<std::unique_ptr<Producer>> producer(const TopicSet&, TopicRange) override {
        return unsupported();
    }
    Result<std::unique_ptr<GroupConsumer>> consumer(const TopicSet&, TopicRange, const std::string&,
                                                    ConsumerListener&) override {
        return unsupported();
    }

    std::map<std::uint32_t, std::vector<StoredRecord>> partitions;
    bool is_truncated = false;

private:
    static Error unsupported() {
        return {Errc::kUnsupported, "MemoryStreams only supports scan()"};
    }
};

}  // namespace walrus::harness
