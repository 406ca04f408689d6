#include "walrus/node/config/security_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "walrus/node/config/accepted_acl_file.h"
#include "walrus/node/config/door_settings.h"
#include "walrus/node/config/ephemeral.h"

namespace walrus::node {
namespace {

using ::testing::HasSubstr;

class SecurityFilesTest : public ::testing::Test {
protected:
    SecurityFilesTest() {
        config_.data_dir = directory_->path();
        config_.client_rules = config_.admin_token_file = path_;
        std::filesystem::create_directory(config_.node_dir());
    }

    void accept(const std::string& text) {
        ASSERT_EQ(acl_problem_after_writing(text), "");
        ASSERT_TRUE(store_accepted_acl_file(config_.node_dir(), read_watched_file(path_)));
    }
    std::string acl_problem() const {
        const auto acls = load_rules(config_);
        return acls ? "" : acls.error().message;
    }
    std::string acl_problem_after_writing(const std::string& text) const {
        std::ofstream(path_) << text;
        return acl_problem();
    }

    const std::unique_ptr<EphemeralDirectory> directory_ =
        EphemeralDirectory::create(::testing::TempDir()).value();
    const std::string path_ = directory_->path() + "/file";
    Config config_;
};

TEST_F(SecurityFilesTest, AnAclFileThatIsCutInPlaceIsRejectedExceptAtALineBreak) {
    const std::string whole = "allow * all everything\r\ndeny bob read topic:payroll\n";
    accept(whole);
    for (std::size_t size = 0; size < whole.size(); ++size) {
        const bool is_edit = size != 0 && whole.find_first_of("\r\n", size - 1) <= size;
        EXPECT_EQ(acl_problem_after_writing(whole.substr(0, size)).empty(), is_edit) << size;
    }
}

TEST_F(SecurityFilesTest, AnAclFileNeedsNoFinalLineBreakIfItIsNewOrReplaced) {
    accept("deny bob read topic:payroll\n");
    EXPECT_EQ(acl_problem_after_writing("deny bob read topic:orders"), "");
    EXPECT_THAT(acl_problem_after_writing("deny bob read topic:pay"), HasSubstr("cut short"));
    std::filesystem::copy_file(path_, path_ + ".next");
    std::filesystem::rename(path_ + ".next", path_);
    EXPECT_EQ(acl_problem(), "");
}

TEST_F(SecurityFilesTest, AnAclFileCanBeEmptiedInPlaceOnlyIfThatAllowsNothingNew) {
    accept("allow bob read topic:payroll\n");
    EXPECT_EQ(acl_problem_after_writing(""), "");
    config_.allow_everyone_if_no_acl_found = true;
    EXPECT_THAT(acl_problem(), HasSubstr("cut short"));
}

TEST_F(SecurityFilesTest, ABrokerWithSeedsFindsItsCopyBeforeItKnowsItsId) {
    accept("deny bob read topic:payroll\n");
    config_.seeds = {"127.0.0.1:6000"};
    config_.node_id = 7;
    EXPECT_THAT(acl_problem_after_writing("deny bob read topic:pay"), HasSubstr("cut short"));
}

TEST_F(SecurityFilesTest, AMissingFileAndAPipeAreRejected) {
    EXPECT_THAT(acl_problem(), HasSubstr("cannot be read"));
    ASSERT_EQ(::mkfifo(path_.c_str(), 0600), 0);
    EXPECT_THAT(acl_problem(), HasSubstr("is not a regular file"));
}

TEST_F(SecurityFilesTest, AnAdminTokenHasAtLeastSixteenCharacters) {
    for (const char* end : {"", "\n", " \r\n", "\rmore"}) {
        std::ofstream(path_) << "0123456789abcdef" << end;
        EXPECT_EQ(load_admin_token(config_).value_or(""), "0123456789abcdef");
        std::ofstream(path_) << "0123456789abcde" << end;
        EXPECT_FALSE(load_admin_token(config_));
    }
}

TEST(SecuritySettingsTest, ASettingThatAnotherSwitchesOffIsRejected) {
    for (const char* name : {"users_file", "client_tls_cert", "client_tls_key", "client_tls_ca",
                             "ssl_principal_mapping_rules"}) {
        const auto resolved = resolve_config(std::vector<Given>{{name, {"RULE:a/b/"}, "test"}});
        ASSERT_FALSE(resolved) << name;
        EXPECT_THAT(resolved.error().message, HasSubstr(name));
        EXPECT_THAT(resolved.error().message, HasSubstr("no effect"));
    }
}

}  // namespace
}  // namespace walrus::node
