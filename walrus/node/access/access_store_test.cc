// The stored forms of users, ACLs and quotas, their limits, and the cost of a change.
#include "walrus/node/access/access_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "walrus/base/random.h"
#include "walrus/broker/notes.h"
#include "walrus/node/access/test_notebook.h"

namespace walrus::node {
namespace {

using namespace std::string_view_literals;

struct AccessStoreTest : ::testing::Test, StoredAccess {
    std::string rejection_of(const AccessChange& change) {
        const std::uint64_t before = notebook.commands;
        const Status status = commit(change);
        EXPECT_EQ(notebook.commands, before);
        return status ? "" : status.error().message;
    }
    // Stores the entries as a release below cluster version 8 did.
    void store_unpaged(const std::string& bytes) {
        notebook.write(
            broker::kAccessNote, [&](std::string_view) { return Result<std::string>(bytes); },
            [](const Status&) {});
    }
    static AccessChange large_user(int number, std::size_t size_bytes) {
        return {.users = {{std::to_string(number), {{"m", std::string(size_bytes, 's')}}}}};
    }
};

TEST_F(AccessStoreTest, TheBytesAreThoseOfTheSpecification) {
    const std::string entries(
        "\1\0\0\0\1\0\0\0u\1\0\0\0\1\0\0\0m\1\0\0\0s"
        "\1\0\0\0\1\1\0\0\0u\1\0\0\0*\3\2\1\0\0\0t\0\1\0\0\0"sv);
    store_unpaged(("\1" + entries).append("\1\0\0\0u\1\0\0\0\1\0\0\0q\5\0\0\0\0\0\0\0"sv));
    const AccessChange for_client{.quotas = {{{"u"}, {}}, {{std::nullopt, "c"}, {{"q", 2}}}}};
    ASSERT_TRUE(commit(for_client));
    EXPECT_EQ(notebook.read("cluster/access"),
              "\200\2\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0"sv);
    EXPECT_EQ(notebook.read("cluster/access/1"),
              ("\2" + entries).append("\0\1\1\0\0\0c\1\0\0\0\1\0\0\0q\0\0\0\0\0\0\0\100"sv));
}

TEST_F(AccessStoreTest, OneCommandMovesAllEntriesToPages) {
    AccessBook expected{.users = large_user(1, 100).users};
    for (std::uint64_t i = 0; i < 3'000; ++i) expected.add({.acls = {numbered_acl(i)}});
    store_unpaged(expected.encode());
    guard.catch_up();
    std::erase(expected.acls, numbered_acl(7));

    const std::uint64_t commands = notebook.commands;
    const std::uint64_t published = guard.version();
    ASSERT_TRUE(commit({.removed_acls = {numbered_acl(7)}}));
    EXPECT_EQ(notebook.commands, commands + 1);
    EXPECT_EQ(guard.version(), published + 1);
    EXPECT_GT(notebook.notes.size(), 30U);
    EXPECT_EQ(guard.stored()->to_book().encode(), expected.encode());
}

TEST_F(AccessStoreTest, AChangeReadsAndWritesOnePageHoweverManyExist) {
    add_numbered_acls(20'000);
    for (const AccessChange& change :
         {AccessChange{.removed_acls = {numbered_acl(9'000)}},
          AccessChange{.added_acls = {numbered_acl(9'000)}}, large_user(1, 200)}) {
        notebook.written_bytes = notebook.lookups = 0;
        ASSERT_TRUE(commit(change));
        EXPECT_LT(notebook.written_bytes, 4'400U);
        EXPECT_LE(notebook.lookups, 5U);
    }
}

TEST_F(AccessStoreTest, ARestartedBrokerServesNoClientUntilItHasLoadedAllSlices) {
    add_numbered_acls(10'000);
    Guard restarted(loop);
    restarted.set_rules(std::make_shared<Rules>());
    restarted.follow(notebook);
    Guard follower(loop, restarted);
    EXPECT_FALSE(restarted.catch_up() || follower.catch_up());
    ASSERT_TRUE(commit({.removed_acls = {numbered_acl(0)}}));  // Its page is already loaded.
    loop.advance_ms(100);
    EXPECT_TRUE(follower.catch_up());
    EXPECT_EQ(follower.stored()->acls.all().size(), 9'999U);
}

TEST_F(AccessStoreTest, ACorruptPageStopsClientsInsteadOfDroppingItsAcls) {
    add_numbered_acls(100);
    notebook.notes.at("cluster/access/2").first.pop_back();
    Guard restarted(loop);
    restarted.set_rules(std::make_shared<Rules>());
    restarted.follow(notebook);
    EXPECT_FALSE(restarted.catch_up_fully());
    EXPECT_FALSE(restarted.catch_up());
}

TEST_F(AccessStoreTest, ABrokerThatLagsOrReadsInSlicesReachesTheSameState) {
    SeededRandom random(3);
    AccessStore lagging(notebook);
    AccessBook model;
    for (int step = 1; step <= 900; ++step) {
        AccessChange change = large_user(static_cast<int>(random.below(30)), random.below(1'500));
        auto& [user, credentials] = *change.users.begin();
        if (random.chance(1, 3)) credentials.clear();
        model.users.erase(user);
        model.quotas.erase({user});
        protocol::QuotaValues& quotas = change.quotas[{user}];
        if (!credentials.empty()) {
            quotas["connections"] = step;
            model.add({.users = change.users, .quotas = change.quotas});
        }
        const Acl acl = numbered_acl(random.below(100));
        (std::erase(model.acls, acl) > 0 ? change.removed_acls : change.added_acls).insert(acl);
        if (change.removed_acls.empty()) model.add({.acls = {acl}});
        ASSERT_TRUE(commit(change));
        if (step % 150 < 100) {
            ASSERT_TRUE(lagging.refresh(random.below(2)));
        }
        if (step % 50 != 0) continue;
        ASSERT_TRUE(lagging.refresh());
        ASSERT_EQ(lagging.state().to_book().encode(), model.encode()) << step;
        ASSERT_EQ(guard.stored()->to_book().encode(), model.encode()) << step;
        ASSERT_EQ(lagging.used_bytes(), guard.store()->used_bytes());
    }
    EXPECT_LT(notebook.notes.size(), 20U);  // Free space is used again.
}

TEST_F(AccessStoreTest, ALimitRejectsTheWholeChangeAndDeletingStillWorks) {
    AccessChange wide;
    for (int i = 0; i <= 1'000; ++i) wide.users.merge(large_user(i, 2'500).users);
    EXPECT_THAT(rejection_of(wide), ::testing::HasSubstr("the limit is 1000"));
    for (int i = 0; i < 100; ++i) ASSERT_TRUE(commit(large_user(i, 500'000)));
    EXPECT_THAT(rejection_of(large_user(100, 500'000)), ::testing::HasSubstr("is 50331648"));
    EXPECT_TRUE(commit({.users = {{"0", {}}}}));
    EXPECT_TRUE(commit(large_user(100, 500'000)));
}

TEST_F(AccessStoreTest, TheLimitFollowsThatOfTheMetadata) {
    notebook.limit_bytes = std::uint64_t{16} * 100'000;
    EXPECT_TRUE(commit(large_user(0, 60'000)));
    EXPECT_THAT(rejection_of(large_user(1, 60'000)), ::testing::HasSubstr("is 100000"));
}

TEST_F(AccessStoreTest, ThePartsOfABackupBeginWithDenyAclsAndEndWithUsers) {
    add_numbered_acls(100);
    ASSERT_TRUE(
        commit({.added_acls = {{false, "z", "*", 3, 2, "z"}}, .users = large_user(1, 9).users}));
    const AccessBook whole = guard.stored()->to_book();
    const std::vector<std::string> parts = whole.encode_parts(1'000);
    EXPECT_GT(parts.size(), 3U);
    AccessBook restored;
    for (const std::string& part : parts) {
        EXPECT_TRUE(restored.users.empty());
        restored.add(AccessBook::decode(part).value());
        EXPECT_FALSE(restored.acls.at(0).allows);
    }
    EXPECT_EQ(restored.encode(), whole.encode());
}

}  // namespace
}  // namespace walrus::node
