#include "harness/resilience/clock/node_clocks.h"

#include <gtest/gtest.h>

#include "harness/driver/supervised_process.h"
#include "walrus/base/clock.h"

namespace walrus::harness {
namespace {

constexpr std::int64_t kYearSeconds = 365LL * 24 * 3600;

class NodeClocksTest : public ::testing::Test {
protected:
    // Runs a command as node 0.
    Result<std::string> run(const std::vector<std::string>& command) {
        std::vector<std::string> arguments = places_[0].command_prefix;
        arguments.insert(arguments.end(), command.begin(), command.end());
        return run_to_end({.arguments = arguments}, 120'000);
    }

    std::vector<NodePlace> places_{2};
    std::unique_ptr<NodeClocks> clocks_ = NodeClocks::attach(places_).value();
};

TEST_F(NodeClocksTest, OnlyTheNodeWithAnOffsetSeesAnotherTime) {
    for (const std::int64_t years : {-1, 1}) {
        clocks_->set_offset(0, years * kYearSeconds * 1'000'000'000);
        clocks_->set_offset(1, 1);
        EXPECT_FALSE(clocks_->has_seen_offset(0));
        const auto now_s = static_cast<std::int64_t>(system_clock().wall_ms() / 1000);
        EXPECT_NEAR(std::stod(run({"date", "+%s"}).value()),
                    static_cast<double>(now_s + years * kYearSeconds), 3600);
        EXPECT_TRUE(clocks_->has_seen_offset(0));
        EXPECT_FALSE(clocks_->has_seen_offset(1));
    }
}

// Python computes both deadlines from the clocks.  If one were not converted, it would be a year
// away.
TEST_F(NodeClocksTest, TimedWaitsStillEnd) {
    clocks_->set_offset(0, kYearSeconds * 1'000'000'000);
    const auto waited = run({"python3", "-c",
                             "import multiprocessing, threading\n"
                             "multiprocessing.Semaphore(0).acquire(timeout=0.001)\n"
                             "threading.Event().wait(0.001)"});
    EXPECT_TRUE(waited) << waited.error().message;
}

}  // namespace
}  // namespace walrus::harness
