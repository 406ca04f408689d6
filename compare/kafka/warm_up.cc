#include "compare/kafka/warm_up.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <memory>
#include <utility>

#include "compare/kafka/kafka_admin.h"
#include "compare/kafka/kafka_producer.h"
#include "compare/kafka/kafka_reader.h"
#include "harness/driver/settings.h"
#include "harness/metrics/histogram.h"
#include "harness/metrics/paced_clock.h"
#include "walrus/base/random.h"

namespace walrus::compare {
namespace {

using harness::Durability;

constexpr std::size_t kSlices = 3;  // Of a topic, compared with all before them.
constexpr double kFasterRate = 1.05;
constexpr double kShorterP99 = 0.8;
constexpr std::uint64_t kFloodNs = 250'000'000;
constexpr std::uint64_t kSinglesNs = 250'000'000;
constexpr std::size_t kBatch = 100;
constexpr std::size_t kInFlight = 100;  // Batches.
constexpr std::size_t kRecordBytes = 800;

// Counts what is in flight; one for all appends of a flood.
class InFlight final : public harness::Completion {
public:
    void done(const Status& status) override {
        if (!status) failed_ = true;
        ++done_;
        done_.notify_one();
    }
    // Waits until fewer than `most` of `sent` are in flight; false after a failure.
    bool wait_for_room(std::size_t sent, std::size_t most) {
        for (std::size_t seen = done_; sent - seen >= most; seen = done_) done_.wait(seen);
        return !failed_;
    }

private:
    std::atomic<std::size_t> done_{0};
    std::atomic<bool> failed_{false};
};

// The best of the slices [begin, end) of a topic: the two take turns, `begin` is the first of it.
// What else the machine does makes slices worse, never better.
WarmUpSlice best_of(const std::vector<WarmUpSlice>& slices, std::size_t begin, std::size_t end) {
    WarmUpSlice best = slices[begin];
    for (std::size_t i = begin; i < end; i += 2) {
        best.records_per_s = std::max(best.records_per_s, slices[i].records_per_s);
        best.p99_ns = std::min(best.p99_ns, slices[i].p99_ns);
    }
    return best;
}

// Of topic 0 or 1.
WarmUpSlice last_of(const std::vector<WarmUpSlice>& slices, std::size_t topic) {
    const std::size_t begin = slices.size() > 2 * kSlices ? slices.size() - 2 * kSlices : 0;
    const std::size_t first = begin + (begin + topic) % 2;
    return first < slices.size() ? best_of(slices, first, slices.size()) : WarmUpSlice{};
}

// Two topics, so that the paths with and without a sync are both warm.
class WarmUp {
public:
    WarmUp(Brand brand, const KafkaOptions& options)
        : brand_(brand), options_(options), clock_(harness::machine_clock()) {}

    Result<WarmUpReport> run() {
        WALRUS_RETURN_IF_ERROR(prepare());
        const std::uint64_t deadline_ns = clock_.monotonic_ns() + options_.warm_up_ns;
        std::vector<WarmUpSlice> slices;
        while (!is_flat(slices) && clock_.monotonic_ns() < deadline_ns) {
            auto slice = run_slice(slices.size() % 2);
            if (!slice) return std::move(slice).error();
            slices.push_back(*slice);
        }
        producer_.reset();
        WALRUS_RETURN_IF_ERROR(remove_topics(*admin_, topics_));
        return WarmUpReport{.slices = slices.size(),
                            .flat = is_flat(slices),
                            .records_per_s = last_of(slices, 0).records_per_s,
                            .synced_records_per_s = last_of(slices, 1).records_per_s};
    }

private:
    Status prepare() {
        auto admin = open_admin(admin_properties(options_));
        if (!admin) return std::move(admin).error();
        admin_ = std::move(*admin);
        const std::array classes = {Durability::kProcess, options_.replication > 1
                                                              ? Durability::kQuorumDisk
                                                              : Durability::kDisk};
        for (std::size_t i = 0; i < classes.size(); ++i) {
            WALRUS_RETURN_IF_ERROR(
                make_topics(*admin_, options_, {topics_[i]},
                            {.replication = options_.replication,
                             .config = topic_config(brand_, classes[i], options_)}));
        }
        auto producer = make_kafka_producer(producer_properties(options_), topics_);
        if (!producer) return std::move(producer).error();
        producer_ = std::move(*producer);
        auto singles = make_kafka_producer(producer_properties(options_), topics_);
        if (!singles) return std::move(singles).error();
        singles_ = std::move(*singles);
        for (const std::string& topic : topics_) {
            auto reader = make_kafka_reader(consumer_properties(options_), topic);
            if (!reader) return std::move(reader).error();
            readers_.push_back(std::move(*reader));
        }
        SeededRandom random(1);
        for (std::size_t at = 0; at < record_.size(); at += sizeof(std::uint64_t)) {
            store_le(record_.data() + at, random.next());
        }
        return {};
    }

    Result<WarmUpSlice> run_slice(std::uint32_t topic) {
        WarmUpSlice slice;
        const std::vector<Bytes> batch(kBatch, Bytes(record_));
        InFlight in_flight;
        std::size_t sent = 0;
        const std::uint64_t begin_ns = clock_.monotonic_ns();
        while (clock_.monotonic_ns() < begin_ns + kFloodNs) {
            if (!in_flight.wait_for_room(sent, kInFlight)) {
                return Error{Errc::kIo, "warming up: an append failed"};
            }
            WALRUS_RETURN_IF_ERROR(producer_->append_async(topic, batch, in_flight));
            ++sent;
        }
        WALRUS_RETURN_IF_ERROR(producer_->drain());
        if (!in_flight.wait_for_room(sent, 1)) {
            return Error{Errc::kIo, "warming up: an append failed"};
        }
        slice.records_per_s = static_cast<double>(sent * kBatch) * 1e9 /
                              static_cast<double>(clock_.monotonic_ns() - begin_ns);
        WALRUS_RETURN_IF_ERROR(append_singles(topic, slice));
        for (;;) {
            const auto got = readers_[topic]->read([](Bytes) {});
            if (!got) return got.error();
            if (*got == 0) return slice;
        }
    }

    Status append_singles(std::uint32_t topic, WarmUpSlice& slice) {
        const std::array<Bytes, 1> single = {Bytes(record_)};
        harness::Histogram latency;
        std::uint64_t now_ns = clock_.monotonic_ns();
        for (const std::uint64_t end_ns = now_ns + kSinglesNs; now_ns < end_ns;) {
            WALRUS_RETURN_IF_ERROR(singles_->append(topic, single));
            const std::uint64_t begin_ns = std::exchange(now_ns, clock_.monotonic_ns());
            latency.record(now_ns - begin_ns);
        }
        slice.p99_ns = latency.quantile(0.99);
        return {};
    }

    const Brand brand_;
    const KafkaOptions& options_;
    harness::PacedClock& clock_;
    const std::vector<std::string> topics_ = {"warm-up-process", "warm-up-disk"};
    std::unique_ptr<KafkaAdmin> admin_;
    std::unique_ptr<harness::Producer> producer_;  // Of the flood.
    std::unique_ptr<harness::Producer> singles_;   // Takes its own delivery reports.
    std::vector<std::unique_ptr<harness::Reader>> readers_;
    std::array<std::byte, kRecordBytes> record_{};
};

}  // namespace

bool is_flat(const std::vector<WarmUpSlice>& slices) {
    if (slices.size() < 4 * kSlices) return false;
    for (std::size_t topic = 0; topic < 2; ++topic) {
        const WarmUpSlice before = best_of(slices, topic, slices.size() - 2 * kSlices);
        const WarmUpSlice now = last_of(slices, topic);
        if (now.records_per_s > kFasterRate * before.records_per_s) return false;
        if (static_cast<double>(now.p99_ns) < kShorterP99 * static_cast<double>(before.p99_ns)) {
            return false;
        }
    }
    return true;
}

std::string WarmUpReport::text() const {
    const auto rate = [](double per_s) {
        return harness::format_count(static_cast<std::uint64_t>(per_s));
    };
    return fmt::format(
        "{} after {} intervals of {} s, at {} records/s without fsync and {} with fsync",
        flat ? "stable" : "not yet stable", slices,
        static_cast<double>(kFloodNs + kSinglesNs) / 1e9, rate(records_per_s),
        rate(synced_records_per_s));
}

Result<WarmUpReport> warm_up(Brand brand, const KafkaOptions& options) {
    return WarmUp(brand, options).run();
}

}  // namespace walrus::compare
