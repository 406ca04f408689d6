// Operations that fail at the seam: errors and short transfers at every one of them, a full disk, a
// failing ring.
#include <gtest/gtest.h>

#include <functional>

#include "walrus/testing/seed.h"
#include "walrus/wal/space.h"
#include "walrus/wal/testing/test_log.h"

namespace walrus::wal {
namespace {

using testing::Repeat;
using testing::SimEnv;
using testing::SimOperation;

// A log that ends where its file does waits for the next file while it opens.
TEST(Fault, ALogThatFillsItsFileToTheLastBlockOpens) {
    for (int appends = 10; appends < 20; ++appends) {
        TestLog log;
        ASSERT_TRUE(log.open());
        log.append_many(appends);  // A block each.
        log.drop();
        log.options().threading = Threading::kBackground;
        log.options().clock = nullptr;  // Threads need time that passes.
        ASSERT_TRUE(log.open());
        EXPECT_TRUE(log.read_all());
        log.append_many(3);
        ASSERT_TRUE(log.close());
    }
}

// A creation that broke off between a name and its sync is not believed by the next opening.
TEST(Fault, ACreationThatFailedHalfwayIsMadeDurableByTheNextOpening) {
    TestLog whole;
    ASSERT_TRUE(whole.open());
    const std::uint64_t operations = whole.env().operation_count();
    for (std::uint64_t n = 1; n <= operations; ++n) {
        TestLog log;
        log.env().fail_operation(n, Errc::kNoSpace);
        if (!log.open()) {
            ASSERT_TRUE(log.open()) << n;
        }
        log.append_many(3);
        const auto after = log.copy(testing::CrashKind::kPower);
        const Status opened = after->open();
        ASSERT_TRUE(opened) << "operation " << n << ": " << opened.error().to_string();
        EXPECT_TRUE(after->read_all()) << n;
    }
}

// --- transfers that fail ---

// What the sweeps do to a log: fills two files, commits, gives up, recycles, opens twice.
// Goes on after errors as a stubborn caller would, and checks what the errors promise.
void use_under_faults(TestLog& log) {
    const auto expect_typed = [](const Status& status) {
        if (status) return;
        const Errc code = status.error().code;
        EXPECT_TRUE(code == Errc::kIo || code == Errc::kNoSpace || code == Errc::kPoisoned)
            << status.error().to_string();
    };
    for (int round = 0; round < 2; ++round) {
        const Status opened = log.open();
        expect_typed(opened);
        if (!opened) continue;
        bool poisoned = false;
        const auto check = [&](const Status& status) {
            expect_typed(status);
            if (poisoned) {
                EXPECT_FALSE(status) << "a poisoned log did it";
                EXPECT_EQ(status ? Errc::kIo : status.error().code, Errc::kPoisoned);
            }
            poisoned = poisoned || (!status && status.error().code == Errc::kPoisoned);
        };
        for (int i = 0; i < 90; ++i) {
            check(log.append());
            if (i % 30 == 10) check(log.wal().sync());
            if (i == 60) {
                const Result<TopicInfo> info = log.wal().topic("t");
                if (!info) continue;
                check(log.wal().commit("t", "", info->log_start_offset));
                const Result<std::uint64_t> recycled = log.wal().run_retention();
                if (!recycled) expect_typed(recycled.error());
            }
        }
        const Status read = log.read_all();
        EXPECT_TRUE(read) << read.error().to_string();
        if (round == 0) expect_typed(log.close());
    }
}

void expect_recovered(TestLog& log) {
    log.drop();
    log.env().clear_faults();
    const Status opened = log.open();
    ASSERT_TRUE(opened) << opened.error().to_string();
    const Status read = log.read_all();
    EXPECT_TRUE(read) << read.error().to_string();
    EXPECT_TRUE(log.append());
    ASSERT_TRUE(log.close());
    ASSERT_TRUE(log.open());
    EXPECT_TRUE(log.read_all());
}

void sweep_faults(DurabilityClass durability, std::uint64_t stride,
                  const std::function<void(SimEnv&, std::uint64_t)>& inject) {
    TestLog whole;
    whole.options().durability = durability;
    use_under_faults(whole);
    const std::uint64_t total = whole.env().operation_count();
    ASSERT_EQ(whole.acknowledged().size(), 180U);
    for (std::uint64_t n = 1 + testing::test_seed() % stride; n <= total; n += stride) {
        SCOPED_TRACE("fault at operation " + std::to_string(n) + " of " + std::to_string(total) +
                     " class " + std::string(durability_class_name(durability)));
        TestLog log;
        log.options().durability = durability;
        inject(log.env(), n);
        use_under_faults(log);
        if (durability == DurabilityClass::kDisk) {
            const std::unique_ptr<TestLog> after_power_cut = log.copy(testing::CrashKind::kPower);
            expect_recovered(*after_power_cut);
        }
        expect_recovered(log);
        if (::testing::Test::HasFailure()) return;
    }
}

constexpr DurabilityClass kClasses[] = {DurabilityClass::kDisk, DurabilityClass::kProcess,
                                        DurabilityClass::kOsInterval};

TEST(Fault, AnIoErrorAtAnyOperationLosesNothingAcknowledged) {
    for (const DurabilityClass durability : kClasses)
        sweep_faults(durability, 1,
                     [](SimEnv& env, std::uint64_t n) { env.fail_operation(n, Errc::kIo); });
}

TEST(Fault, IoErrorsFromAnyOperationOnLoseNothingAcknowledged) {
    for (const DurabilityClass durability : kClasses)
        sweep_faults(durability, 1, [](SimEnv& env, std::uint64_t n) {
            env.fail_operation(n, Errc::kIo, Repeat::kFromThenOn);
        });
}

TEST(Fault, NoSpaceAtAnyOperationLosesNothingAcknowledged) {
    for (const DurabilityClass durability : kClasses)
        sweep_faults(durability, 1,
                     [](SimEnv& env, std::uint64_t n) { env.fail_operation(n, Errc::kNoSpace); });
}

TEST(Fault, NoSpaceFromAnyOperationOnLosesNothingAcknowledged) {
    for (const DurabilityClass durability : kClasses)
        sweep_faults(durability, 1, [](SimEnv& env, std::uint64_t n) {
            env.fail_operation(n, Errc::kNoSpace, Repeat::kFromThenOn);
        });
}

TEST(Fault, AShortWriteAtAnyOperationLosesNothingAcknowledged) {
    for (const DurabilityClass durability : kClasses)
        sweep_faults(durability, 1, [](SimEnv& env, std::uint64_t n) { env.short_write(n); });
}

TEST(Fault, AFailedWritePoisonsForGood) {
    TestLog log;
    ASSERT_TRUE(log.open());
    log.append_many(5);
    log.env().fail_operation(log.env().operation_count() + 1, Errc::kIo);
    EXPECT_EQ(log.append().error().code, Errc::kPoisoned);
    EXPECT_EQ(log.append().error().code, Errc::kPoisoned);
    EXPECT_EQ(log.wal().sync().error().code, Errc::kPoisoned);
    EXPECT_EQ(log.wal().commit("t", "", Offset{1}).error().code, Errc::kPoisoned);
    EXPECT_EQ(log.wal().create_topic("u").error().code, Errc::kPoisoned);
    EXPECT_EQ(log.wal().truncate_head("t", Offset{1}).error().code, Errc::kPoisoned);
    EXPECT_EQ(log.wal().append_async("t", {}).has_value(), true) << "nothing is nothing";
    const Bytes record = as_bytes("x");
    EXPECT_EQ(log.wal().append_async("t", {&record, 1}).error().code, Errc::kPoisoned);
    EXPECT_TRUE(log.read_all());
    EXPECT_EQ(log.wal().topic("t")->high_watermark, Offset{5});
    EXPECT_EQ(log.close().error().code, Errc::kPoisoned);
    expect_recovered(log);
}

// After a failed sync the pages may be gone: a later success would prove nothing.
TEST(Fault, AFailedSyncIsNeverRetriedIntoASuccess) {
    TestLog log;
    log.options().durability = DurabilityClass::kProcess;
    ASSERT_TRUE(log.open());
    log.append_many(5);
    bool failed = false;
    log.env().fail_when(
        [&](const SimOperation& operation) {
            const bool hit = !failed && operation.kind == SimOperation::Kind::kSync &&
                             operation.path.ends_with(".log");
            failed = failed || hit;
            return hit;
        },
        Errc::kIo);
    EXPECT_EQ(log.wal().sync().error().code, Errc::kPoisoned);
    ASSERT_TRUE(failed);
    EXPECT_EQ(log.wal().sync().error().code, Errc::kPoisoned);
    EXPECT_EQ(log.append().error().code, Errc::kPoisoned);
    EXPECT_TRUE(log.read_all()) << "what was acknowledged by the ring is still readable";
    EXPECT_EQ(log.wal().topic("t")->durable_offset, Offset{0});
}

// --- the disk is full ---

TEST(Fault, AFullDiskRefusesAppendsAndTakesThemAgainWhenSpaceReturns) {
    for (const DurabilityClass durability : kClasses) {
        TestLog log;
        log.options().durability = durability;
        ASSERT_TRUE(log.open());
        log.append_many(20);
        log.env().set_capacity(log.env().used_bytes() + 3 * TestLog::kFileSize / 2);
        Status refused;
        for (int i = 0; i < 1000 && refused; ++i) refused = log.append();
        ASSERT_FALSE(refused);
        EXPECT_EQ(refused.error().code, Errc::kNoSpace) << refused.error().to_string();
        EXPECT_EQ(space_of(log.wal()).error().code, Errc::kNoSpace);
        for (int i = 0; i < 10; ++i)  // A smaller one may still fit.
            if (const Status again = log.append(); !again) {
                EXPECT_EQ(again.error().code, Errc::kNoSpace);
            }
        EXPECT_TRUE(log.read_all());
        // Cursors still move: that is what the ballast, two blocks of so small a file, is for.
        EXPECT_TRUE(log.wal().commit("t", "reader", Offset{6}));
        EXPECT_TRUE(log.wal().commit("t", "reader", Offset{7}));
        log.env().set_capacity(~std::uint64_t{0});
        log.append_many(200);
        EXPECT_TRUE(space_of(log.wal()));
        EXPECT_TRUE(log.read_all());
        ASSERT_TRUE(log.close());
        ASSERT_TRUE(log.open());
        EXPECT_TRUE(log.read_all());
        EXPECT_EQ(log.wal().position("t", "reader").value(), Offset{7});
    }
}

// One that would rather be refused than wait is told which it is: full for now, or no space.
TEST(Fault, AnAppendThatDoesNotWaitIsToldWhetherToComeBackOrThatTheDiskIsFull) {
    testing::SimEnv env;
    SystemRandom random;
    Options options;
    options.data_dir = "log";
    options.backend = Backend::kDirect;
    options.file_size = options.ring_size = TestLog::kFileSize;
    options.limits.max_record_bytes = options.limits.max_batch_bytes = 8 << 10;
    options.env = &env;
    options.random = &random;
    auto wal = Wal::open(options);
    ASSERT_TRUE(wal) << wal.error().to_string();
    const std::string blob(8 << 10, 'x');
    env.set_capacity(env.used_bytes() + 2 * TestLog::kFileSize);
    std::uint64_t end = 0;
    Error refusal{Errc::kBusy, ""};
    while (refusal.code == Errc::kBusy) {
        const Result<Ticket> ticket =
            (*wal)->append_opaque_async("t", {as_bytes(blob), 3}, {}, WhenFull::kRefuse);
        if (ticket) {
            EXPECT_EQ(ticket->first_offset, Offset{end});
            end += 3;
        } else {
            refusal = ticket.error();
        }
    }
    EXPECT_EQ(refusal.code, Errc::kNoSpace) << refusal.to_string();
    ASSERT_TRUE((*wal)->sync());
    EXPECT_EQ((*wal)->topic("t")->log_end_offset, Offset{end});
    env.set_capacity(~std::uint64_t{0});
    for (Errc code = Errc::kNoSpace; code == Errc::kNoSpace || code == Errc::kBusy;) {
        const Result<Ticket> ticket =
            (*wal)->append_opaque_async("t", {as_bytes(blob), 3}, {}, WhenFull::kRefuse);
        if (ticket) break;
        code = ticket.error().code;
        ASSERT_TRUE(code == Errc::kNoSpace || code == Errc::kBusy) << ticket.error().to_string();
    }
    ASSERT_TRUE((*wal)->sync());
    EXPECT_EQ((*wal)->topic("t")->log_end_offset, Offset{end + 3});
}

TEST(Fault, AFullDiskTakesAppendsAgainWhenRetentionFreesFiles) {
    TestLog log;
    ASSERT_TRUE(log.open());
    log.append_many(20);
    log.env().set_capacity(log.env().used_bytes() + 2 * TestLog::kFileSize);
    Status refused;
    for (int i = 0; i < 1000 && refused; ++i) refused = log.append();
    ASSERT_EQ(refused.error().code, Errc::kNoSpace);
    const Offset end = log.wal().topic("t")->log_end_offset;
    ASSERT_TRUE(log.wal().truncate_head("t", end));
    ASSERT_GE(log.wal().run_retention().value(), 1U);
    log.append_many(12);  // A block each, and a file has 15.
    EXPECT_TRUE(log.read_all());
    ASSERT_TRUE(log.close());
    ASSERT_TRUE(log.open());
    EXPECT_TRUE(log.read_all());
}

TEST(Fault, ALogOnAFullDiskOpensAndCanBeRead) {
    TestLog log;
    ASSERT_TRUE(log.open());
    log.append_many(60);
    log.env().set_capacity(log.env().used_bytes());
    while (log.append()) {
    }
    log.drop();
    ASSERT_TRUE(log.open());
    EXPECT_TRUE(log.read_all());
    Status refused;
    for (int i = 0; i < 10 && refused; ++i) refused = log.append();
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::kNoSpace);
    log.env().set_capacity(~std::uint64_t{0});
    log.append_many(10);
    EXPECT_TRUE(log.read_all());
}

// --- the ring fails ---

TEST(Fault, AFailingRingPoisons) {
    for (const DurabilityClass durability :
         {DurabilityClass::kProcess, DurabilityClass::kOsInterval}) {
        TestLog log;
        log.options().durability = durability;
        ASSERT_TRUE(log.open());
        log.append_many(30);
        ASSERT_TRUE(log.wal().sync());
        log.env().fail_ring(std::string(TestLog::kShard) + "ring");
        EXPECT_EQ(log.append().error().code, Errc::kPoisoned);
        const Bytes record = as_bytes("x");
        EXPECT_EQ(log.wal().append_async("t", {&record, 1}).error().code, Errc::kPoisoned);
        EXPECT_EQ(log.wal().sync().error().code, Errc::kPoisoned);
        EXPECT_TRUE(log.read_all());
        expect_recovered(log);
    }
}

TEST(Fault, AnAsynchronousAppendIntoAFailingRingIsRefused) {
    TestLog log;
    log.options().durability = DurabilityClass::kProcess;
    ASSERT_TRUE(log.open());
    log.env().fail_ring(std::string(TestLog::kShard) + "ring");
    const Bytes record = as_bytes("x");
    EXPECT_EQ(log.wal().append_async("t", {&record, 1}).error().code, Errc::kPoisoned);
}

}  // namespace
}  // namespace walrus::wal
