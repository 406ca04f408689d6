// The crash script against logs with known bugs: checks that never fail prove nothing.
#include <gtest/gtest.h>

#include "walrus/base/defect.h"
#include "walrus/testing/seed.h"
#include "walrus/wal/testing/crash_script.h"

namespace walrus::wal {
namespace {

using testing::CrashKind;
using testing::SimEnv;
using testing::Unsynced;

// What is wrong after a power cut somewhere in one of a few scripts; "": nothing.
std::string find_loss() {
    for (std::uint64_t i = 0; i < 20; ++i) {
        const CrashScriptConfig config{testing::test_seed() + i, DurabilityClass::kDisk,
                                       Backend::kDirect};
        SimEnv whole(config.seed);
        if (std::string wrong = CrashScript(config).run(whole); !wrong.empty()) return wrong;
        for (std::uint64_t cut = i % 5; cut <= whole.operation_count(); cut += 5) {
            SimEnv env(config.seed);
            env.cut_after(cut);
            CrashScript script(config);
            if (std::string wrong = script.run(env); !wrong.empty()) return wrong;
            const auto survivor = env.after_crash({CrashKind::kPower, Unsynced::kDrop, cut});
            const std::string wrong =
                script.check(*survivor, CrashKind::kPower, CrashScript::After::kAppend);
            if (!wrong.empty()) return wrong;
        }
    }
    return "";
}

class WalMutants : public ::testing::Test {
protected:
    ~WalMutants() override { set_mutant(Defect::kNone); }
};

TEST_F(WalMutants, ALogFileGivenUpBeforeItsSuccessorIsDurableIsMissed) {
    EXPECT_EQ(find_loss(), "");
    set_mutant(Defect::kSortedUnsynced);
    EXPECT_NE(find_loss(), "");
}

// The index of a sorted file that a crash kept from getting its name may meet another file of the
// same number.
TEST_F(WalMutants, AnIndexOfAnotherFileLeadsAstray) {
    const auto misled = [] {
        SimEnv env;
        const CrashScript script({testing::test_seed(), DurabilityClass::kDisk, Backend::kDirect});
        const Options options = script.options(env);
        auto wal = *Wal::open(options);
        const std::string record(700, 'r');
        for (int i = 0; i < 400; ++i)
            for (const char* topic : {"a", "b", "c"})
                EXPECT_TRUE(wal->append(topic, as_bytes(record)));
        EXPECT_TRUE(wal->run_retention());
        EXPECT_TRUE(wal->close());
        std::vector<std::string> indexes;
        for (const std::string& path : env.files())
            if (path.ends_with(".idx")) indexes.push_back(path);
        EXPECT_GE(indexes.size(), 2U);
        env.write_file(indexes.back(), *env.read_file(indexes.front()));
        wal = *Wal::open(options);
        for (std::uint64_t at = 0; at < 400;) {
            const auto batch = wal->read_at("b", Offset{at}, 64 << 10);
            if (!batch || batch->empty()) return true;
            at = batch->end_offset().value;
        }
        return false;
    };
    EXPECT_FALSE(misled());
    set_mutant(Defect::kStaleIndex);
    EXPECT_TRUE(misled());
}

}  // namespace
}  // namespace walrus::wal
