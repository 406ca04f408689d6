#include "harness/resilience/explore/failure_signature.h"

#include <gmock/gmock.h>

namespace walrus::harness {
namespace {

ProofJudgement judged_as(ProofOutcome outcome, std::vector<std::string> reasons) {
    ProofJudgement judgement;
    judgement.outcome = outcome;
    judgement.reasons = std::move(reasons);
    return judgement;
}

TEST(FailureSignature, CountsTimesAndNodesDoNotMatter) {
    EXPECT_EQ(symptom_of("lost-write: 12 (offset 3; ...)"), "lost-write");
    EXPECT_EQ(symptom_of("crash: n2 (pid 71) exited unexpectedly"), "crash: exited unexpectedly");
    EXPECT_EQ(symptom_of("fault 7 (kill of n1): recovered after 1.20 s, more than 500 ms"),
              symptom_of("fault 0 (kill of n3): recovered after 900 ms, more than 500 ms"));
}

TEST(FailureSignature, AnotherViolationIsNotTheSameFailure) {
    using enum ProofOutcome;
    const FailureSignature loss(judged_as(kSafety, {"lost-write: 1 (a)", "poll-skip: 2 (b)"}));
    EXPECT_TRUE(loss.matches(judged_as(kSafety, {"lost-write: 9 (c)"})));
    EXPECT_FALSE(loss.matches(judged_as(kSafety, {"poll-skip: 2 (b)"})));
    EXPECT_FALSE(loss.matches(judged_as(kSafety, {"crash: n1 (pid 5) exited unexpectedly"})));
    EXPECT_FALSE(loss.matches(judged_as(kInvalid, {"lost-write: 1 (a)"})));
}

}  // namespace
}  // namespace walrus::harness
