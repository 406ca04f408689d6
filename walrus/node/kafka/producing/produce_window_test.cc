#include "walrus/node/kafka/producing/produce_window.h"

#include <gtest/gtest.h>

namespace walrus::node::kafka {
namespace {

TEST(ProduceWindow, HoldsAFewSecondsOfWorkAtAnyRate) {
    ProduceWindow window;
    std::size_t unanswered = 0;
    std::uint64_t now_ms = 0;
    for (const std::uint64_t ms_per_request : {1'000U, 10U, 500U}) {
        for (int i = 0; i < 2'000; ++i) {
            for (; window.is_open(unanswered, now_ms); ++unanswered) window.add(1 << 20, now_ms);
            if (i > 1'000) {
                ASSERT_GE(unanswered * ms_per_request, 1'500U);
                ASSERT_LE(unanswered * ms_per_request, 6'000U);
            }
            now_ms += ms_per_request;
            --unanswered;
        }
    }
}

}  // namespace
}  // namespace walrus::node::kafka
