// The first file of a log is used before it has been written once to its end: what a thread does
// behind the appends must not be seen by anybody.
#include <gtest/gtest.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "walrus/testing/sim_env.h"
#include "walrus/wal/wal.h"

namespace walrus::wal {
namespace {

constexpr std::uint64_t kFileSize = 6 << 20;
constexpr std::size_t kRecordSize = 50'000;

// What the writes of zeros into a file in use meet.
struct Filling {
    std::mutex mutex;
    std::condition_variable changed;
    bool held = false;
    bool fails = false;
    std::uint64_t begun = 0;
    std::uint64_t position = 0;  // Of the last one that begun.

    Status meet(std::uint64_t at) {
        std::unique_lock lock(mutex);
        ++begun;
        position = at;
        changed.notify_all();
        changed.wait(lock, [&] { return !held; });
        return fails ? Status(Error{Errc::kIo, "the disk fails"}) : Status{};
    }
    std::uint64_t wait_begun() {
        std::unique_lock lock(mutex);
        changed.wait(lock, [&] { return begun > 0; });
        return position;
    }
    void let_go() {
        const std::lock_guard lock(mutex);
        held = false;
        changed.notify_all();
    }
};

bool is_zero(Bytes data) {
    return std::all_of(data.begin(), data.end(), [](std::byte b) { return b == std::byte{}; });
}

class WatchedFile final : public env::File {
public:
    WatchedFile(std::unique_ptr<env::File> file, Filling& filling)
        : file_(std::move(file)), filling_(filling) {}

    Result<std::size_t> read_at(MutableBytes into, std::uint64_t position) override {
        return file_->read_at(into, position);
    }
    Status write_at(Bytes data, std::uint64_t position, env::Durability durability) override {
        if (position > 0 && durability == env::Durability::kNone && is_zero(data))
            WALRUS_RETURN_IF_ERROR(filling_.meet(position));
        return file_->write_at(data, position, durability);
    }
    Status sync_data() override { return file_->sync_data(); }
    Status preallocate(std::uint64_t size) override { return file_->preallocate(size); }
    Status truncate(std::uint64_t size) override { return file_->truncate(size); }
    void evict_pages(std::uint64_t position, std::uint64_t size_bytes) override {
        file_->evict_pages(position, size_bytes);
    }
    Result<std::uint64_t> size() override { return file_->size(); }

private:
    const std::unique_ptr<env::File> file_;
    Filling& filling_;
};

// Watches the log's first file, and no other.
class WatchedEnv final : public env::Env {
public:
    WatchedEnv(env::Env& env, Filling& filling) : env_(env), filling_(filling) {}

    Result<std::unique_ptr<env::File>> open(const std::string& path,
                                            env::OpenFlags flags) override {
        auto file = env_.open(path, flags);
        if (!file || !path.ends_with("0.log")) return file;
        return std::unique_ptr<env::File>(
            std::make_unique<WatchedFile>(*std::move(file), filling_));
    }
    Status rename(const std::string& from, const std::string& to) override {
        return env_.rename(from, to);
    }
    Status remove(const std::string& path) override { return env_.remove(path); }
    Result<std::vector<std::string>> list(const std::string& directory) override {
        return env_.list(directory);
    }
    Status create_dirs(const std::string& directory) override {
        return env_.create_dirs(directory);
    }
    Status sync_dir(const std::string& directory) override { return env_.sync_dir(directory); }
    Result<std::unique_ptr<env::MappedRing>> map_ring(const std::string& path,
                                                      std::uint64_t size) override {
        return env_.map_ring(path, size);
    }
    Result<std::unique_ptr<env::IoQueue>> open_queue(env::QueueKind kind,
                                                     std::size_t depth) override {
        return env_.open_queue(kind, depth);
    }

private:
    env::Env& env_;
    Filling& filling_;
};

std::string record_text(std::uint64_t i) {
    return std::to_string(i) + " " + std::string(kRecordSize, static_cast<char>('a' + i % 26));
}

class FirstFileTest : public ::testing::Test {
protected:
    FirstFileTest() {
        options_.data_dir = "log";
        options_.env = &watched_;
        options_.backend = Backend::kDirect;
        options_.file_size = kFileSize;
        options_.ring_size = kFileSize;
        options_.quick_start = true;
        options_.limits.max_batch_bytes = options_.limits.max_record_bytes = 256 << 10;
    }
    ~FirstFileTest() override { filling_.let_go(); }

    std::unique_ptr<Wal> open() {
        Result<std::unique_ptr<Wal>> wal = Wal::open(options_);
        EXPECT_TRUE(wal) << wal.error().to_string();
        return std::move(*wal);
    }
    Status append(Wal& wal, WhenFull when_full) {
        const std::string text = record_text(appended_);
        const Result<Ticket> ticket =
            wal.append_opaque_async("topic", {as_bytes(text), 1}, {}, when_full);
        if (!ticket) return ticket.error();
        ++appended_;
        return {};
    }
    void expect_all(Wal& wal) {
        for (std::uint64_t at = 0; at < appended_;) {
            const Result<RecordBatch> batch = wal.read_at("topic", Offset{at}, 1 << 20);
            ASSERT_TRUE(batch) << batch.error().to_string();
            for (const Record& record : *batch) ASSERT_EQ(as_text(record.data), record_text(at++));
        }
    }

    testing::SimEnv sim_;
    Filling filling_;
    WatchedEnv watched_{sim_, filling_};
    Options options_;
    std::uint64_t appended_ = 0;
};

TEST_F(FirstFileTest, WhereZerosAreBeingWrittenNothingIsAppended) {
    filling_.held = true;
    auto wal = open();
    const std::uint64_t position = filling_.wait_begun();
    Status last;
    while ((last = append(*wal, WhenFull::kRefuse))) ASSERT_LE(appended_ * kRecordSize, position);
    EXPECT_EQ(last.error().code, Errc::kBusy);
    EXPECT_GT((appended_ + 2) * kRecordSize, position);  // Up to there the log can be used.
    ASSERT_TRUE(wal->sync());
    expect_all(*wal);

    filling_.let_go();
    while (appended_ * kRecordSize < 3 * kFileSize) ASSERT_TRUE(append(*wal, WhenFull::kWait));
    ASSERT_TRUE(wal->close());
    expect_all(*open());
}

TEST_F(FirstFileTest, WhoWaitsForRoomGoesOnWhenTheZerosAreWritten) {
    filling_.held = true;
    auto wal = open();
    const std::uint64_t position = filling_.wait_begun();
    std::thread release([&] {
        // What is appended by the other thread stops before this place.
        while (wal->topics().empty()) std::this_thread::yield();
        filling_.let_go();
    });
    while (appended_ * kRecordSize < position + kFileSize)
        ASSERT_TRUE(append(*wal, WhenFull::kWait));
    release.join();
    ASSERT_TRUE(wal->sync());
    expect_all(*wal);
}

// Giving up records takes room in the log.  The thread that makes files is one of those who do it.
TEST_F(FirstFileTest, GivingUpRecordsNeverWaitsForItself) {
    constexpr std::uint64_t kSmallFile = 128 << 10;
    constexpr std::uint64_t kBlocks = kSmallFile / env::kBlockSize;
    options_.file_size = options_.ring_size = kSmallFile;
    options_.limits.max_batch_bytes = options_.limits.max_record_bytes = 8 << 10;
    options_.retention_interval_ms = 1;
    const std::string text(env::kBlockSize - 100, 'x');  // A block with what goes around it.
    // Settings may use what records must leave of the last file, down to nothing.
    for (std::uint64_t blocks = 3 * kBlocks; blocks < 4 * kBlocks; ++blocks) {
        for (std::uint64_t settings = 0; settings <= kBlocks / 8; ++settings) {
            SCOPED_TRACE(std::to_string(blocks) + " blocks and " + std::to_string(settings));
            testing::SimEnv sim;
            options_.env = &sim;
            const auto wal = open();
            for (std::uint64_t i = 0; i < blocks; ++i)
                ASSERT_TRUE(wal->append_opaque("topic", {as_bytes(text), 1}));
            for (std::uint64_t i = 0; i < settings; ++i)
                ASSERT_TRUE(wal->set_retention("topic", {.max_bytes = 1 << 30}));
            ASSERT_TRUE(wal->set_retention("topic", {.max_bytes = kSmallFile / 2}));
            while (wal->topic("topic")->log_start_offset == Offset{0}) std::this_thread::yield();
            ASSERT_TRUE(wal->close());
        }
    }
}

// --- error paths ---

TEST_F(FirstFileTest, ZerosThatCannotBeWrittenHurtNobody) {
    filling_.fails = true;
    auto wal = open();
    filling_.wait_begun();
    while (appended_ * kRecordSize < 2 * kFileSize) ASSERT_TRUE(append(*wal, WhenFull::kWait));
    ASSERT_TRUE(wal->close());
    EXPECT_EQ(filling_.begun, 1U);
    expect_all(*open());
}

}  // namespace
}  // namespace walrus::wal
