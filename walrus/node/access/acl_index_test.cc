// The indexes agree with a search through everything, and read only a few entries.
#include "walrus/node/access/acl_index.h"

#include <gtest/gtest.h>

#include "walrus/base/random.h"
#include "walrus/node/access/test_notebook.h"

namespace walrus::node {
namespace {

struct SetNumber {
    std::uint64_t value = 0;

    std::uint64_t key() const { return value; }
};

TEST(PersistentSetTest, ACopyKeepsItsValuesWhileTheOriginalGrowsAndShrinks) {
    SeededRandom random(1);
    PersistentSet<SetNumber> set;
    std::set<std::uint64_t> model;
    std::vector<std::pair<PersistentSet<SetNumber>, std::vector<std::uint64_t>>> copies;
    for (int step = 0; step < 40'000; ++step) {
        const SetNumber number{random.below(3'000)};
        ASSERT_EQ(set.find(number.value) != nullptr, model.contains(number.value));
        if (step % 30'000 < 8'000 && random.chance(4, 5)) {
            set.put(std::make_shared<SetNumber>(number));
            model.insert(number.value);
        } else {
            set.erase(number);
            model.erase(number.value);
        }
        if (step % 500 == 0) copies.emplace_back(set, std::vector(model.begin(), model.end()));
    }
    for (const auto& [copy, expected] : copies) {
        std::vector<std::uint64_t> values;
        copy.for_each([&](const SetNumber& each) { values.push_back(each.value); });
        ASSERT_EQ(values, expected);
        ASSERT_EQ(copy.size(), expected.size());
    }
}

TEST(PersistentSetTest, ASearchComparesFewValues) {
    PersistentSet<SetNumber> set;
    for (std::uint64_t i = 0; i < 50'000; ++i) set.put(std::make_shared<SetNumber>(SetNumber{i}));
    int comparisons = 0;
    const auto is_before = [&](const SetNumber& each) {
        ++comparisons;
        return each.value < 31'234;
    };
    EXPECT_EQ(set.last(is_before)->value, 31'233U);
    set.scan(is_before, [](const SetNumber& each) { return each.value < 32'000; });
    EXPECT_LE(comparisons, 2 * 20);
}

TEST(AclIndexTest, DecisionsEqualThoseOfASearchThroughAllAcls) {
    SeededRandom random(2);
    const auto pick = [&](const std::vector<std::string>& all) {
        return all[random.below(all.size())];
    };
    const auto name = [&] {
        std::string text = pick({"a", "b", "\xE4"});
        while (random.chance(2, 3)) text += pick({"a", "b", "*"});
        return random.chance(1, 60) ? "*" : text;
    };
    const auto either = [&](std::uint64_t first) {
        return static_cast<std::uint8_t>(first + random.below(2));
    };
    StoredAccess access;
    access.guard.set_rules(Rules().with_settings("", true).value());
    Guard follower(access.loop, access.guard);
    Caller caller(follower, "10.0.0.7:1");
    caller.set_name("CN=app");
    std::set<Acl> model;
    for (int step = 1; step <= 1'500; ++step) {
        const Acl added{random.chance(5, 6),
                        pick({"CN=app", "cn=app", "*", "other"}),
                        pick({"*", "10.0.0.7", "10.0.0.8"}),
                        either(3),
                        either(2),
                        name(),
                        random.chance(1, 2)};
        model.insert(added);
        ASSERT_TRUE(access.commit({.added_acls = {added}}));
        if (step % 150 == 0) {
            ASSERT_TRUE(access.commit({.removed_acls = std::exchange(model, {})}));
        }
        follower.catch_up();
        const std::string asked = name();
        bool is_protected = false;
        std::set<bool> verdicts;
        for (const Acl& acl : model) {
            const bool matches =
                acl.is_prefix ? asked.starts_with(acl.name) : acl.name == "*" || acl.name == asked;
            if (!matches || acl.resource != 3) continue;
            is_protected = true;
            if (acl.who != "other" && acl.host != "10.0.0.8" && acl.operation == 3)
                verdicts.insert(acl.allows);
        }
        ASSERT_EQ(caller.may(Operation::kRead, Resource::kGroup, asked),
                  !is_protected || verdicts == std::set{true})
            << step;
    }
}

}  // namespace
}  // namespace walrus::node
