#include "walrus/broker/partition/local_reads.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace walrus::broker {
namespace {

TEST(LocalReads, AFewAreUnderWayAndWhoLeavesMeanwhileIsLeftOut) {
    LocalReads reads;
    std::size_t begun = 0;
    while (reads.enter()) ++begun;
    EXPECT_EQ(begun, 8u);
    std::vector<std::shared_ptr<int>> readers;
    std::string log;
    for (char name = 'a'; name < 'e'; ++name) {
        readers.push_back(std::make_shared<int>());
        reads.wait(readers.back(), [&log, name] { log += name; });
    }
    EXPECT_FALSE(reads.enter()) << "others were here before";
    readers[0].reset();
    readers[2].reset();
    reads.leave();
    EXPECT_EQ(log, "b");
    reads.leave();
    EXPECT_EQ(log, "bd");
    reads.leave();
    EXPECT_TRUE(reads.enter());
}

TEST(LocalReads, AtTheEndEverybodyIsTold) {
    LocalReads reads;
    while (reads.enter()) continue;
    const auto reader = std::make_shared<int>();
    int told = 0;
    for (int i = 0; i < 20; ++i)
        reads.wait(reader, [&] {
            ++told;
            reads.leave();
        });
    reads.close();
    EXPECT_EQ(told, 20);
}

}  // namespace
}  // namespace walrus::broker
