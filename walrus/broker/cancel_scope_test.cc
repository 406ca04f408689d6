#include "walrus/broker/cancel_scope.h"

#include <gtest/gtest.h>

namespace walrus::broker {
namespace {

TEST(CancelScope, ARestartCancelsEarlierCallbacksAndACancellationCancelsAll) {
    int sum = 0;
    const auto add = [&sum](int value) { sum += value; };
    CancelScope scope;
    const auto earlier = scope.guard(add);
    scope.restart();
    const auto later = scope.guard(add);
    earlier(1);
    later(2);
    scope.cancel();
    later(4);
    scope.guard(add)(8);
    EXPECT_EQ(sum, 2);
}

TEST(CancelScope, OnlyARunningCallbackKeepsItsOwnerAlive) {
    struct Workflow : std::enable_shared_from_this<Workflow> {
        CancelScope scope{*this};
    };
    auto workflow = std::make_shared<Workflow>();
    const std::weak_ptr weak = workflow;
    const auto finish = workflow->scope.guard([&] {
        workflow.reset();
        EXPECT_FALSE(weak.expired());
    });
    finish();
    EXPECT_TRUE(weak.expired());
    finish();
}

}  // namespace
}  // namespace walrus::broker
