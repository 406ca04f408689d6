#include "harness/driver/shipped_files.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

// Files beside this test program, as an installation has them beside walrus-harness.
class ShippedFilesTest : public ::testing::Test {
protected:
    ~ShippedFilesTest() override { fs::remove_all(here_ / name_); }

    const fs::path here_ = fs::read_symlink("/proc/self/exe").parent_path();
    const std::string name_ = "shipped." + std::to_string(::getpid());
};

TEST_F(ShippedFilesTest, AProgramIsBesideThisOneOrWhereItWasBuiltOrOnThePath) {
    EXPECT_EQ(find_shipped_program("sh", "", "/nowhere::/bin"), "/bin/sh");
    EXPECT_EQ(find_shipped_program("sh", "/bin/cat", "/bin"), "/bin/cat");
    EXPECT_EQ(find_shipped_program(name_, "/not/built", "/bin"), "/not/built");
    std::ofstream(here_ / name_) << "#!/bin/sh\n";
    EXPECT_EQ(find_shipped_program(name_, "/not/built", ""), "/not/built") << "it is no program";
    fs::permissions(here_ / name_, fs::perms::owner_all);
    EXPECT_EQ(find_shipped_program(name_, "/bin/cat", "/bin"), here_ / name_);
}

TEST_F(ShippedFilesTest, AFileThatIsNotHereMayHaveComeWithTheProgram) {
    EXPECT_EQ(find_shipped_file("/no/such.toml"), "/no/such.toml");
    EXPECT_EQ(find_shipped_file(name_), name_);
    const fs::path share = here_.parent_path() / "share" / "walrus";
    fs::create_directories(share);
    std::ofstream(share / name_) << "kind = \"resilience\"\n";
    EXPECT_EQ(find_shipped_file(name_), share / name_);
    fs::remove(share / name_);
    fs::remove(share);
    fs::remove(share.parent_path());
}

TEST(FindProgram, ProgramsAreFoundInTheDirectoriesOfThePath) {
    EXPECT_EQ(find_program("sh", "/nowhere:/bin"), "/bin/sh");
    EXPECT_EQ(find_program("no-such-program", "/bin:/usr/bin"), "");
    EXPECT_EQ(find_program("sh", ""), "");
}

}  // namespace
}  // namespace walrus::harness
