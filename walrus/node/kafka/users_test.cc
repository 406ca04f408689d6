#include "walrus/node/kafka/users.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "walrus/testing/seed.h"

namespace walrus::node::kafka {
namespace {

using protocol::ScramHash;

class UsersTest : public ::testing::Test {
protected:
    static std::string line(const std::string& name, ScramHash hash) {
        return name + " " + std::string(protocol::mechanism_name(hash)) + " " +
               protocol::secret_text(secret(hash)) + "\n";
    }
    static protocol::ScramSecret secret(ScramHash hash) {
        return protocol::make_secret(hash, "pencil", "0123456789abcdef", 5000);
    }
    std::shared_ptr<const Users> parse(const std::string& text) {
        auto users = Users::parse("users.txt", text, random_);
        EXPECT_TRUE(users) << users.error().message;
        return users ? *users : nullptr;
    }

    SeededRandom random_{testing::test_seed()};
};

TEST_F(UsersTest, AFileAsPeopleSaveIt) {
    const std::string alice = line("alice", ScramHash::kSha256);
    const auto users =
        parse("\xEF\xBB\xBF# ours\r\n\r\n  " + alice.substr(0, alice.size() - 1) + " \r\n\t\n" +
              line("alice", ScramHash::kSha512) + line("b\xC3\xB6rse", ScramHash::kSha256));
    EXPECT_EQ(users->count(), 3U);
    EXPECT_EQ(users->secret_of("alice", ScramHash::kSha256), secret(ScramHash::kSha256));
    EXPECT_EQ(users->secret_of("alice", ScramHash::kSha512), secret(ScramHash::kSha512));
    EXPECT_EQ(parse("")->count(), 0U);
}

TEST_F(UsersTest, ABareCarriageReturnEndsALine) {
    std::string text =
        "# ours\n" + line("alice", ScramHash::kSha256) + line("bob", ScramHash::kSha256);
    std::ranges::replace(text, '\n', '\r');
    EXPECT_EQ(parse(text)->count(), 2U);
}

TEST_F(UsersTest, EachWrongLineIsNamed) {
    const std::string good = line("alice", ScramHash::kSha256);
    const auto users = Users::parse(
        "users.txt", "alice secret\n" + good + "bob PLAIN x\nbob SCRAM-SHA-256 salt=*\n" + good,
        random_);
    ASSERT_FALSE(users);
    EXPECT_EQ(users.error().code, Errc::kInvalidArgument);
    EXPECT_THAT(users.error().message,
                ::testing::MatchesRegex("users_file: users.txt:1: expected a user.*\n"
                                        "users_file: users.txt:3: mechanism 'PLAIN'.*\n"
                                        "users_file: users.txt:4: SCRAM: salt.*\n"
                                        "users_file: users.txt:5: user 'alice' already.*"));
}

// Who guesses names learns nothing from the salt or the rounds.
TEST_F(UsersTest, AStrangerLooksLikeAUser) {
    const auto users = parse(line("alice", ScramHash::kSha256));
    const protocol::ScramSecret stranger = users->secret_of("mallory", ScramHash::kSha256);
    EXPECT_EQ(stranger, users->secret_of("mallory", ScramHash::kSha256));
    EXPECT_NE(stranger.salt, users->secret_of("malory", ScramHash::kSha256).salt);
    EXPECT_EQ(stranger.salt.size(), secret(ScramHash::kSha256).salt.size());
    EXPECT_EQ(stranger.rounds, 5000U);
}

}  // namespace
}  // namespace walrus::node::kafka
