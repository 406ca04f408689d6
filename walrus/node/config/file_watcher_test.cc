#include "walrus/node/config/file_watcher.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "walrus/node/config/ephemeral.h"
#include "walrus/node/config/security_files.h"
#include "walrus/testing/manual_loop.h"

namespace walrus::node {
namespace {

class FileWatcherTest : public ::testing::Test {
protected:
    using Loads = std::vector<std::string>;

    std::string write(const std::string& name, const std::string& text) {
        std::string path = directory_->path() + "/" + name;
        std::ofstream(path) << text;
        return path;
    }

    Status load() {
        const Result<WatchedFile> file = read_security_file("acl_file", path_);
        if (!file) return file.error();
        const std::string& text = file->content;
        if (text == "broken\n") return Error{Errc::kInvalidArgument, "it is broken"};
        loads_.push_back(text);
        return {};
    }

    void poll(int times) {
        while (times-- > 0) loop_.advance_ms(100);
    }

    const std::unique_ptr<EphemeralDirectory> directory_ =
        EphemeralDirectory::create(::testing::TempDir()).value();
    const std::string path_ = write("acls", "allow\ndeny\n");
    testing::ManualLoop loop_;
    Loads loads_;
    int results_ = 0;
    FileWatcher watcher_{{.loop = loop_,
                          .interval_ms = 100,
                          .run_elsewhere = [](const std::function<void()>& work) { work(); },
                          .paths =
                              [this] {
                                  return std::vector<std::string>{path_, ""};
                              },
                          .load = [this] { return load(); },
                          .on_result = [this](const Status&) { ++results_; }}};
};

TEST_F(FileWatcherTest, AFileIsLoadedOnceAfterItHasStoppedChanging) {
    poll(5);
    for (const char* const text : {"a\n", "b\n", "c\n"}) {
        write("acls", text);
        poll(1);
    }
    poll(5);
    EXPECT_EQ(loads_, Loads{"c\n"});
}

TEST_F(FileWatcherTest, ASwappedLinkIsFollowed) {
    for (const std::string version : {"1", "2"}) {
        std::filesystem::create_symlink(write(version, version + "\n"), path_ + ".next");
        std::filesystem::rename(path_ + ".next", path_);
        poll(2);
    }
    EXPECT_EQ(loads_, (Loads{"1\n", "2\n"}));
}

TEST_F(FileWatcherTest, ABrokenFileIsReportedOnceUntilItIsRestored) {
    write("acls", "broken\n");
    poll(5);
    EXPECT_EQ(watcher_.problem(), "it is broken");
    EXPECT_EQ(results_, 1);
    write("acls", "allow\ndeny\n");
    poll(2);
    EXPECT_EQ(watcher_.problem(), "");
    std::filesystem::remove(path_);
    poll(2);
    EXPECT_TRUE(watcher_.problem().starts_with("acl_file: " + path_ + " cannot be read"));
    EXPECT_EQ(loads_, Loads{});
}

TEST_F(FileWatcherTest, AFileIsNotLoadedWhileItsWriterStalls) {
    std::ofstream writer(path_);
    writer << "allow\n" << std::flush;
    poll(5);
    EXPECT_EQ(watcher_.problem(), "acl_file: " + path_ + " is still open for writing");
    EXPECT_FALSE(watcher_.reload_now());
    writer << "deny more\n";
    writer.close();
    poll(2);
    EXPECT_EQ(loads_, Loads{"allow\ndeny more\n"});
}

TEST_F(FileWatcherTest, AFileNeedsNoFinalLineBreak) {
    for (const char* const text : {"alice\nbob", "alice", ""}) {
        write("acls", text);
        poll(2);
    }
    EXPECT_EQ(loads_, (Loads{"alice\nbob", "alice", ""}));
}

TEST_F(FileWatcherTest, AFileThatWasReloadedOnRequestIsNotLoadedAgain) {
    write("acls", "a\n");
    EXPECT_TRUE(watcher_.reload_now());
    poll(5);
    EXPECT_EQ(loads_, Loads{"a\n"});
}

}  // namespace
}  // namespace walrus::node
