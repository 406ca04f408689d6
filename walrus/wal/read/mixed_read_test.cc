// Topics that are written in turn, read one by one: several places of a file are read at once.
#include <gtest/gtest.h>

#include <filesystem>
#include <map>

#include "walrus/base/random.h"
#include "walrus/testing/seed.h"
#include "walrus/wal/wal.h"

namespace walrus::wal {
namespace {

class MixedReadTest : public ::testing::TestWithParam<Backend> {
protected:
    static constexpr std::uint64_t kTopics = 7;

    MixedReadTest() {
        // Those of all backends may run at once.
        options_.data_dir = "mixed_read_test_data/" + std::to_string(static_cast<int>(GetParam()));
        std::filesystem::remove_all(options_.data_dir);
        options_.backend = GetParam();
        options_.durability = DurabilityClass::kProcess;
        options_.file_size = options_.ring_size = 2 << 20;
        options_.limits.max_batch_bytes = options_.limits.max_record_bytes = 64 << 10;
        open();
    }
    ~MixedReadTest() override {
        wal_.reset();
        std::filesystem::remove_all(options_.data_dir);
    }

    // Without the ring, everything has to come from the files.
    void open() {
        if (wal_ != nullptr) {
            ASSERT_TRUE(wal_->close());
        }
        wal_.reset();
        Result<std::unique_ptr<Wal>> wal = Wal::open(options_);
        ASSERT_TRUE(wal) << wal.error().to_string();
        wal_ = std::move(*wal);
    }

    static std::string name(std::uint64_t topic) { return "t" + std::to_string(topic); }

    // Mostly appends of 1 to 30 KiB, some of them tiny; now and then a topic has a run.
    void append(std::uint64_t bytes) {
        for (std::uint64_t done = 0; done < bytes;) {
            const std::uint64_t topic = random_.below(kTopics);
            const int run = random_.chance(1, 20) ? 30 : 1;
            for (int i = 0; i < run; ++i) {
                const std::uint64_t size = random_.chance(1, 4) ? 20 : 1 + random_.below(30'000);
                std::string text = std::to_string(written_[topic].size()) + ":";
                text.append(size, static_cast<char>('a' + topic));
                ASSERT_TRUE(wal_->append(name(topic), as_bytes(text)));
                written_[topic].push_back(text.size());
                done += text.size();
            }
        }
    }

    // Some records from `at` on; each must be what was written there.
    void read(std::uint64_t topic, Offset& at) {
        const std::uint64_t budget = std::uint64_t{1} << random_.below(22);
        const Result<RecordBatch> batch = wal_->read_at(name(topic), at, budget);
        ASSERT_TRUE(batch) << batch.error().to_string();
        ASSERT_FALSE(batch->empty());
        for (const Record& record : *batch) {
            ASSERT_EQ(record.offset, at);
            const std::string_view text = as_text(record.data);
            ASSERT_EQ(text.size(), written_[topic][at.value]);
            ASSERT_TRUE(text.starts_with(std::to_string(at.value) + ":"));
            ASSERT_EQ(text.back(), static_cast<char>('a' + topic));
            at = at + 1;
        }
    }

    Options options_;
    std::unique_ptr<Wal> wal_;
    SeededRandom random_{testing::test_seed()};
    std::map<std::uint64_t, std::vector<std::size_t>> written_;
};

TEST_P(MixedReadTest, EachTopicIsReadWholeWhileWritingGoesOn) {
    for (int round = 0; round < 3; ++round) {
        ASSERT_NO_FATAL_FAILURE(append(8 << 20));
        ASSERT_NO_FATAL_FAILURE(open());
        for (std::uint64_t topic = 0; topic < kTopics; ++topic) {
            // Not always from the beginning, so that readers enter everywhere.
            Offset at{random_.below(written_[topic].size())};
            while (at.value < written_[topic].size()) {
                ASSERT_NO_FATAL_FAILURE(read(topic, at));
                if (!random_.chance(1, 50)) continue;
                ASSERT_NO_FATAL_FAILURE(append(100'000));
            }
        }
    }
}

INSTANTIATE_TEST_SUITE_P(Backends, MixedReadTest,
                         ::testing::Values(Backend::kUring, Backend::kDirect, Backend::kBuffered),
                         [](const auto& param) {
                             return std::string(param.param == Backend::kUring    ? "uring"
                                                : param.param == Backend::kDirect ? "direct"
                                                                                  : "buffered");
                         });

}  // namespace
}  // namespace walrus::wal
