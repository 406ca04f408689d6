#include "harness/streams/broker_warm_up.h"

#include <gmock/gmock.h>

#include <deque>
#include <map>

namespace walrus::harness {
namespace {

using testing::StartsWith;

class BrokerWarmUp : public testing::Test, private Clock {
protected:
    // Each rehearsal takes 4 s and returns its row's next compiler share, or fails if there is
    // none.
    std::string warm_up(std::map<std::string, std::deque<double>> shares, std::uint64_t limit_s) {
        std::vector<Row> rows;
        for (const auto& entry : shares) rows.emplace_back().name = entry.first;
        const auto rehearse = [&](const Row& row, std::uint64_t) -> Result<double> {
            order_ += row.name;
            if (shares[row.name].empty()) return Error{Errc::kIo, "no such codec"};
            const double share = shares[row.name].front();
            shares[row.name].pop_front();
            return share;
        };
        return warm_up_brokers(rows, rehearse, *this, limit_s * 1'000'000'000);
    }
    const std::string& order() const { return order_; }

private:
    std::uint64_t monotonic_ns() override { return order_.size() * 4'000'000'000; }
    std::uint64_t wall_ms() override { return 0; }

    std::string order_;
};

TEST_F(BrokerWarmUp, RepeatsEachRowUntilItBeginsWithIdleCompilers) {
    EXPECT_THAT(warm_up({{"a", {0.5, 0.01}}, {"b", {0.4, 0.3, 0.2, 0.02}}}, 300),
                StartsWith("stable"));
    EXPECT_EQ(order(), "ababbb");
}

TEST_F(BrokerWarmUp, ReportsACompilerThatIsStillBusyAtTheLimit) {
    EXPECT_THAT(warm_up({{"a", {0.5, 0.5, 0.5, 0}}}, 10), StartsWith("not yet stable"));
    EXPECT_EQ(order(), "aaa");
}

TEST_F(BrokerWarmUp, GivesABrokerWithoutACompilerTenSeconds) {
    EXPECT_THAT(warm_up({{"a", {0, 0, 0, 0}}}, 300), StartsWith("stable"));
    EXPECT_EQ(order(), "aaa");
}

TEST_F(BrokerWarmUp, NamesAFailedRowAndContinuesWithTheOthers) {
    EXPECT_THAT(warm_up({{"a", {}}, {"b", {0.5, 0}}}, 300),
                testing::EndsWith("without 'a' (no such codec)"));
    EXPECT_EQ(order(), "abb");
}

}  // namespace
}  // namespace walrus::harness
