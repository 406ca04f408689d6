// Retired replicas: what they keep, what they cost, and what a crash leaves of them.
#include <gtest/gtest.h>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/seed.h"
#include "walrus/testing/sim_clock.h"

namespace walrus::replica_store {
namespace {

using cluster::SegmentKey;
using testing::CrashKind;
using testing::SimEnv;
using testing::SimOperation;
using testing::Unsynced;

std::optional<Trusted> no_active_replica(const SegmentKey&) {
    return std::nullopt;
}

// Calls the store often enough for a checkpoint of the retired replicas.
void save_retired(ReplicaStore& store) {
    for (int call = 0; call < 200; ++call) {
        if (const auto next = store.next_checkpoint(no_active_replica))
            store.checkpoint_written(*next, store.write_checkpoint(*next));
    }
}

// Reads a replica from its beginning.  Returns the mark after the last batch that can be read.
cluster::Mark read_to_end(const ReplicaStore& store, const SegmentKey& key) {
    cluster::Mark mark{.chain = cluster::chain_start(key)};
    for (;;) {
        const auto done = store.read({.key = key, .first = mark.length, .max_bytes = 20'000});
        if (!done.ok) return mark;
        for (const cluster::Batch& each : done.batches) mark = mark_after(mark, each);
    }
}

class RetirementTest : public ::testing::Test {
protected:
    void SetUp() override { open(); }
    void open() {
        store_.reset();
        store_ = ReplicaStore::open(inline_options(*env_, clock_, random_)).value();
        restored_ = store_->take_restored();
        retired_ = store_->take_retired();
    }
    void crash(CrashKind kind = CrashKind::kPower) {
        env_ = env_->after_crash({kind, Unsynced::kDrop, 1});
        open();
    }
    void write(const cluster::DiskWrite& write) {
        store_->write(write);
        ASSERT_TRUE(store_->flush());
        store_->take_done();
    }
    void add_retired(cluster::SegmentNumber from, cluster::SegmentNumber to) {
        for (; from < to; from += 100) {
            for (auto number = from; number < from + 100; ++number)
                store_->write(WriteMaker({1, number}).store({batch("record")}));
            ASSERT_TRUE(store_->flush());
            ASSERT_EQ(store_->take_done().size(), 100U);
            for (auto number = from; number < from + 100; ++number) store_->retire({1, number});
            ASSERT_TRUE(store_->maintain());
        }
    }
    // Returns the bytes of the operations of one kind on matching files while `work` runs.
    std::uint64_t bytes_of(SimOperation::Kind kind, std::string_view part, const auto& work) {
        std::uint64_t bytes = 0;
        env_->fail_when(
            [&](const SimOperation& each) {
                if (each.kind == kind && each.path.find(part) != std::string_view::npos)
                    bytes += each.size_bytes;
                return false;
            },
            Errc::kIo);
        work();
        env_->clear_faults();
        return bytes;
    }

    testing::SimClock clock_;
    SeededRandom random_{testing::test_seed()};
    std::unique_ptr<SimEnv> env_ = std::make_unique<SimEnv>();
    std::unique_ptr<ReplicaStore> store_;
    std::map<SegmentKey, cluster::RestoredReplica> restored_;
    std::vector<cluster::RetiredReplica> retired_;
    WriteMaker maker_{kKey};
};

TEST_F(RetirementTest, ARetiredReplicaKeepsItsPromiseAndItsBatches) {
    write(maker_.promise(4));
    write(maker_.store({batch("a"), batch("b", 2)}));
    store_->retire(kKey);
    store_->retire(kKey);
    store_->retire(kOther);
    EXPECT_EQ(read_to_end(*store_, kKey), maker_.mark());
    save_retired(*store_);
    crash();
    EXPECT_TRUE(restored_.empty());
    EXPECT_EQ(store_->restored_bytes(), 0U);
    ASSERT_EQ(retired_.size(), 1U);
    EXPECT_EQ(retired_[0].key, kKey);
    EXPECT_EQ(retired_[0].promised.value, 4U);
    EXPECT_EQ(retired_[0].end, maker_.mark());
    EXPECT_EQ(read_to_end(*store_, kKey), maker_.mark());
}

TEST_F(RetirementTest, ALaterPromiseOrCutSurvivesWithoutACheckpoint) {
    write(maker_.store({batch("a")}));
    const cluster::Mark kept = maker_.mark();
    write(maker_.store({batch("b")}));
    store_->retire(kKey);
    save_retired(*store_);
    write(maker_.promise(9));
    write(maker_.cut(kept));
    crash();
    EXPECT_TRUE(retired_.empty());
    EXPECT_FALSE(restored_.at(kKey).knows_producers);
    EXPECT_EQ(restored_.at(kKey).promised.value, 9U);
    EXPECT_EQ(restored_.at(kKey).trusted, kept);
    store_->retire(kKey);
    save_retired(*store_);
    crash();
    EXPECT_EQ(retired_.at(0).end, kept);
    EXPECT_EQ(read_to_end(*store_, kKey), kept);
}

TEST_F(RetirementTest, ARetiredReplicaThatAPowerCutMayHaveShortenedStaysMarked) {
    maker_ = WriteMaker(kKey, cluster::Durability::kProcess);
    write(maker_.store({batch("a")}));
    crash();
    store_->retire(kKey);
    for (int start = 0; start < 2; ++start) {
        ASSERT_TRUE(store_->close(no_active_replica));
        open();
        EXPECT_TRUE(retired_.at(0).lossy);
    }
}

TEST_F(RetirementTest, AtVersion3TheRingDoesNotLimitTheReplicas) {
    EXPECT_LT(store_->usage().limit, 300U);
    store_->allow_version3();
    ASSERT_NO_FATAL_FAILURE(add_retired(1, 3'001));
    save_retired(*store_);
    crash(CrashKind::kKill);
    EXPECT_EQ(store_->usage().replicas, 3'000U);
    EXPECT_EQ(store_->usage().limit, kDefaultMaxSegmentReplicas);
    EXPECT_EQ(store_->restored_bytes(), 0U);
    EXPECT_EQ(retired_.size(), 3'000U);
    EXPECT_TRUE(std::ranges::is_sorted(retired_, {}, &cluster::RetiredReplica::key));
    for (std::size_t i = 0; i < retired_.size(); i += 271)
        EXPECT_EQ(read_to_end(*store_, retired_[i].key), retired_[i].end);

    // A checkpoint writes what has changed.
    const auto retire_more = [&] {
        add_retired(3'001, 3'101);
        save_retired(*store_);
    };
    EXPECT_LT(bytes_of(SimOperation::Kind::kWrite, "checkpoint", retire_more), 100U * 150);
}

TEST_F(RetirementTest, TheStoreWritesNoNewWalFormatBelowVersion3) {
    ASSERT_NO_FATAL_FAILURE(add_retired(1, 201));
    ASSERT_TRUE(store_->close(no_active_replica));
    EXPECT_FALSE(as_text(*env_->read_file("node/replicas/wal/FORMAT")).starts_with("walrus-wal 3"));
}

TEST_F(RetirementTest, ARandomReadPassesOverLittleDataAlthoughTheIndexIsCoarse) {
    constexpr std::uint64_t kBatches = 1'200;
    const auto data = [](std::uint64_t i) { return std::to_string(i) + std::string(4'000, 'x'); };
    for (std::uint64_t i = 0; i < kBatches; ++i) {
        if (i == 700) {
            const cluster::Mark kept = maker_.mark();
            for (int lost = 0; lost < 10; ++lost) write(maker_.store({batch(data(0), 3)}));
            write(maker_.cut(kept));
        }
        write(maker_.store({batch(data(i), 2)}));
    }
    EXPECT_LE(store_->index(kKey).value_or(CopyIndex{}).places().size(), 7U);
    store_->retire(kKey);
    EXPECT_EQ(store_->index(kKey).value_or(CopyIndex{}).places().size(), 3U);
    ASSERT_TRUE(store_->close(no_active_replica));
    open();
    const auto read_some = [&] {
        for (std::uint64_t i = 3; i < kBatches; i += 12) {
            const auto done = store_->read({.key = kKey, .first = 2 * i, .max_bytes = 1});
            ASSERT_TRUE(done.ok) << i;
            ASSERT_EQ(done.batches.at(0).data.text(), data(i));
        }
    };
    // A scan from the previous place would read 2 MiB on average, with the padding of each batch.
    EXPECT_LT(bytes_of(SimOperation::Kind::kRead, ".log", read_some) / 100, 512U << 10);
}

// Replicas are written, retired, promised and removed while the WAL changes its format.
class RetirementCrash : public ::testing::TestWithParam<Unsynced> {
protected:
    using States = std::map<SegmentKey, Shape>;
    struct Written {
        States reported;
        States attempted;
    };

    static void run(ReplicaStore& store, Written& written) {
        std::vector<WriteMaker> makers;
        const auto put = [&](const cluster::DiskWrite& write) {
            store.write(write);
            if (store.flush() && !store.take_done().empty()) written.reported = written.attempted;
            return written.reported == written.attempted;
        };
        for (std::uint64_t i = 0; i < 14; ++i) {
            if (i == 3) store.allow_version3();
            WriteMaker& maker = makers.emplace_back(SegmentKey{1, i});
            const cluster::DiskWrite stored = maker.store({batch(std::string(14'000, 'x'))});
            written.attempted[{1, i}].end = maker.mark();
            if (!put(stored)) return;
            store.retire({1, i});
            if (i % 3 != 2) continue;
            save_retired(store);
            written.attempted[{1, i}].promised = i;
            if (!put(maker.promise(i))) return;
            written.attempted.erase({1, i - 2});
            if (!put(makers[i - 2].remove()) || !store.maintain()) return;
        }
    }

    static States states_of(ReplicaStore& store) {
        States states = shapes(store);
        for (const cluster::RetiredReplica& each : store.take_retired())
            EXPECT_TRUE(states.emplace(each.key, Shape{each.promised.value, each.end}).second);
        for (auto& [key, shape] : states) {
            shape.batches = 0;
            EXPECT_EQ(read_to_end(store, key), shape.end);
        }
        return states;
    }
};

TEST_P(RetirementCrash, AtEveryOperationKeepsEverythingReported) {
    const std::uint64_t seed = testing::test_seed();
    bool survived = false;
    for (std::uint64_t cut = 0; !survived && !HasFailure(); ++cut) {
        SCOPED_TRACE("cut after operation " + std::to_string(cut));
        testing::SimClock clock;
        SeededRandom random(seed);
        SimEnv env(seed);
        const auto store = ReplicaStore::open(inline_options(env, clock, random)).value();
        env.cut_after(env.operation_count() + cut);
        Written written;
        run(*store, written);
        survived = !env.dead();
        const auto survivor = env.after_crash({CrashKind::kPower, GetParam(), seed + cut});
        const auto again = ReplicaStore::open(inline_options(*survivor, clock, random));
        ASSERT_TRUE(again) << again.error().to_string();
        const States found = states_of(**again);
        EXPECT_TRUE(found == written.reported || found == written.attempted);
        EXPECT_TRUE(!survived || env.exists("node/replicas/wal/shard-000/catalog"));
    }
}

INSTANTIATE_TEST_SUITE_P(Unsynced, RetirementCrash,
                         ::testing::Values(Unsynced::kKeep, Unsynced::kDrop, Unsynced::kTorn512),
                         unsynced_name);

}  // namespace
}  // namespace walrus::replica_store
