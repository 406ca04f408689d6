#include "harness/runner/workspace.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"

namespace walrus::harness {
namespace {

TEST(Workspace, SystemsAreGivenTheirDirectoriesFromTheRoot) {
    const ScratchDirectory scratch;
    const std::string bundle = std::filesystem::relative(scratch.path()).string() + "/bundle";
    const auto workspace = Workspace::create(bundle, "", "run");
    ASSERT_TRUE(workspace) << workspace.error().message;
    EXPECT_EQ(workspace->bundle(), bundle);
    EXPECT_TRUE(std::filesystem::path(workspace->make_directory("r0").value()).is_absolute());
}

TEST(Workspace, OtherUsersCannotEnterTheBundle) {
    namespace fs = std::filesystem;
    const ScratchDirectory scratch;
    fs::permissions(scratch.path(), fs::perms::all);
    for (const std::string& bundle : {scratch.path() + "/new", scratch.path()}) {
        ASSERT_TRUE(Workspace::create(bundle, "", "run"));
        EXPECT_EQ(fs::status(bundle).permissions() & fs::perms::others_all, fs::perms::none);
    }
}

TEST(Workspace, WhatFailedServersSaidOutlivesTheirDirectory) {
    const ScratchDirectory scratch;
    const auto workspace = Workspace::create(scratch.path() + "/bundle", "", "run");
    ASSERT_TRUE(workspace) << workspace.error().message;
    const auto directory = workspace->make_directory("r0");
    ASSERT_TRUE(directory) << directory.error().message;
    std::filesystem::create_directories(*directory + "/n2/data");
    ASSERT_TRUE(write_whole_file(*directory + "/server.log", "one\ntwo\n"));
    ASSERT_TRUE(write_whole_file(*directory + "/n2/server.log", "three\n"));
    ASSERT_TRUE(write_whole_file(*directory + "/n2/data/000004.log", "records"));
    workspace->keep_server_logs(*directory, "r0");
    workspace->remove_directory(*directory);
    EXPECT_EQ(read_whole_file(workspace->log_path("r0-server.log")).value_or(""), "one\ntwo\n");
    EXPECT_EQ(read_whole_file(workspace->log_path("r0-n2-server.log")).value_or(""), "three\n");
    EXPECT_FALSE(std::filesystem::exists(workspace->log_path("r0-n2-data-000004.log")));
}

}  // namespace
}  // namespace walrus::harness
