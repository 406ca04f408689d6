#include "walrus/node/admin/admin_access.h"

#include <gtest/gtest.h>

namespace walrus::node {
namespace {

const AdminVisit kFromAfar{.path = "/metrics", .host = "10.0.0.9"};

TEST(AdminAccess, AStrangerNeedsProofAsSoonAsAnybodyIsKnown) {
    EXPECT_EQ(admin_entry({}, kFromAfar), AdminEntry::kFree);
    EXPECT_EQ(admin_entry({.has_rules = true}, kFromAfar), AdminEntry::kByRules);
    EXPECT_EQ(admin_entry({.knows_clients = true}, kFromAfar), AdminEntry::kNeedsProof);
    EXPECT_EQ(admin_entry({.token = "t", .has_rules = true}, kFromAfar), AdminEntry::kNeedsProof);
}

TEST(AdminAccess, ACertificateStandsInForTheTokenOnlyUnderRules) {
    AdminVisit visit = kFromAfar;
    visit.certified = "CN=a";
    EXPECT_EQ(admin_entry({.knows_clients = true}, visit), AdminEntry::kFree);
    EXPECT_EQ(admin_entry({.token = "t"}, visit), AdminEntry::kNeedsProof);
    EXPECT_EQ(admin_entry({.token = "t", .has_rules = true}, visit), AdminEntry::kByRules);
}

TEST(AdminAccess, SecretsAreFreeOnlyOnTheMachineOfAServerThatKnowsNobody) {
    AdminVisit visit{.path = kAccessPath, .host = "::1"};
    EXPECT_EQ(admin_entry({}, visit), AdminEntry::kFree);
    EXPECT_EQ(admin_entry({.knows_clients = true}, visit), AdminEntry::kNeedsProof);
    visit.host = kFromAfar.host;
    EXPECT_EQ(admin_entry({}, visit), AdminEntry::kNeedsProof);
    visit.certified = "CN=a";
    EXPECT_EQ(admin_entry({.knows_clients = true}, visit), AdminEntry::kNeedsProof);
}

}  // namespace
}  // namespace walrus::node
