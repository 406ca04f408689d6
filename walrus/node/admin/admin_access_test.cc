#include "walrus/node/admin/admin_access.h"

#include <gtest/gtest.h>

namespace walrus::node {
namespace {

const AdminVisit kFromAfar{.path = "/metrics", .host = "10.0.0.9"};

TEST(AdminAccess, WithAnySecurityOnlyHealthChecksAreOpenAlsoOnLoopback) {
    for (const char* host : {"10.0.0.9", "127.0.0.1", "::1"}) {
        const AdminVisit metrics{.path = "/metrics", .host = host};
        EXPECT_EQ(admin_entry({}, metrics), AdminEntry::kFree);
        for (const AdminAccess& access : {AdminAccess{.token = "t"}, AdminAccess{.has_rules = true},
                                          AdminAccess{.knows_clients = true}}) {
            EXPECT_EQ(admin_entry(access, metrics), AdminEntry::kNeedsProof);
            EXPECT_EQ(admin_entry(access, {.path = "/readyz", .host = host}), AdminEntry::kFree);
        }
    }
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
