#include "harness/scenario/saved_scenario.h"

#include <gmock/gmock.h>

#include <filesystem>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"
#include "harness/scenario/scenario_files.h"
#include "harness/scenario/secret_files.h"

namespace walrus::harness {
namespace {

class SavedScenarioTest : public ::testing::Test {
protected:
    std::string path(const std::string& name) const { return directory_.path() + "/" + name; }

    void write(const std::string& name, const std::string& text) const {
        ASSERT_TRUE(make_directories(std::filesystem::path(path(name)).parent_path()));
        ASSERT_TRUE(write_whole_file(path(name), text));
    }

    // Saves a scenario with one fault command into the directory "bundle".
    void save(const std::string& inject, const std::vector<Override>& overrides = {}) const {
        write("bundle/result.json", "");
        write("tests/s.toml",
              "name = 's'\n[[system]]\nname = 'a'\ndriver = 'command'\n"
              "settings.file = '../store/driver.toml'\n"
              "[[fault]]\nkind = 'command'\nheal = 'true'\ninject = '" +
                  inject + "'\n");
        const auto task = load_resilience(path("tests/s.toml"), overrides);
        ASSERT_TRUE(task) << task.error().message;
        ASSERT_TRUE(save_scenario(*task, path("bundle/scenario.toml"), "Saved."));
    }

    std::vector<std::string> copies() const {
        std::vector<std::string> names;
        for (const auto& [name, size] : files_below(path("bundle/files")))
            names.push_back(name.substr(path("bundle/files/").size()));
        return names;
    }

    ScratchDirectory directory_;
};

TEST_F(SavedScenarioTest, TheCopiesAreTheNamedFilesAndTheFilesThatTheirScriptsName) {
    write("store/driver.toml",
          "kind = 'driver'\nstart = 'python3 {driver_dir}/main.py {driver_dir}/conf/n{id}.ini'");
    write("store/main.py", "import pages\n");
    write("tests/promote.sh", ". \"$(dirname \"$0\")/common.sh\"\n");
    for (const char* name :
         {"store/pages.py", "store/conf/n1.ini", "store/unused.py", "tests/common.sh"})
        write(name, "");
    save("sh " + path("tests/promote.sh"), {"seed=7", "system.a.settings.nodes=3"});
    EXPECT_THAT(copies(), ::testing::UnorderedElementsAre("store/main.py", "store/pages.py",
                                                          "store/conf/n1.ini", "tests/promote.sh",
                                                          "tests/common.sh"));
    const auto saved = load_resilience(path("bundle/scenario.toml"), {});
    ASSERT_TRUE(saved) << saved.error().message;
    const ResilienceScenario& scenario = saved->scenario;
    EXPECT_EQ(scenario.seed, 7U);
    EXPECT_EQ(nodes_of(scenario.systems[0]), 3U);
    EXPECT_EQ(scenario.directory, path("bundle/files/tests"));
    EXPECT_EQ(scenario.systems[0].settings.at("driver_dir"), path("bundle/files/store"));
    EXPECT_EQ(scenario.faults[0].inject_command, "sh ./promote.sh");
}

TEST_F(SavedScenarioTest, SecretsStayOutAndTheErrorSaysHowToSupplyThem) {
    write("store/driver.toml", "kind = 'driver'\nclient = 'c'\n'client.sasl.password' = 'hunter2'");
    write("tests/admin.properties", "sasl.password = hunter3\n");
    save("admin --config admin.properties");
    EXPECT_THAT(copies(), ::testing::IsEmpty());
    EXPECT_TRUE((*read_files_record(path("bundle")))->left_out.contains("admin.properties"));
    const auto masked = load_resilience(path("bundle/scenario.toml"), {});
    ASSERT_TRUE(masked) << masked.error().message;
    EXPECT_THAT(masked->text, ::testing::Not(::testing::HasSubstr("hunter")));
    EXPECT_THAT(check_secrets_supplied(*masked).error().message,
                ::testing::HasSubstr("--set system.0.settings.client.sasl.password=VALUE"));
    const auto supplied =
        load_resilience(path("bundle/scenario.toml"), {"system.0.settings.client.sasl.password=x"});
    ASSERT_TRUE(supplied) << supplied.error().message;
    EXPECT_TRUE(check_secrets_supplied(*supplied));
    EXPECT_EQ(supplied->scenario.systems[0].settings.at("client.sasl.password"), "x");
}

TEST_F(SavedScenarioTest, ModulesInSubdirectoriesAreCopied) {
    write("store/driver.toml", "kind = 'driver'\nlibrary = 'node {driver_dir}/main.js'");
    write("store/main.js", "require('./log'); require(path.join(__dirname, 'more', 'disk'));");
    write("tests/run.sh", ". \"$HERE/sh/common\"\npython3 -m tools.check\n");
    write("tests/sh/common", "source sh/deep.sh\n");
    write("tests/tools/check.py", "from lib.util import lines\nfrom ns import inner\n");
    std::vector<std::string> needed = {"store/log/index.js", "store/more/disk.js",
                                       "tests/sh/deep.sh", "tests/lib/util.py",
                                       "tests/ns/inner.py"};
    for (const std::string& name : needed) write(name, "");
    write("tests/lib/unused.py", "");
    needed.insert(needed.end(),
                  {"store/main.js", "tests/run.sh", "tests/sh/common", "tests/tools/check.py"});
    save("sh run.sh");
    EXPECT_THAT(copies(), ::testing::UnorderedElementsAreArray(needed));
}

TEST(SecretFiles, AScriptIsSecretOnlyIfItHasTheValueItself) {
    const auto may_hold_secret = [](const std::string& name, std::string_view content) {
        SecretValues secrets;
        return collect_file_secrets(name, content, secrets);
    };
    EXPECT_TRUE(may_hold_secret("a.sh", "PGPASSWORD=hunter2 psql"));
    EXPECT_TRUE(may_hold_secret("a.json", "{\"user\": \"u\", \"password\": \"hunter2\"}"));
    EXPECT_TRUE(may_hold_secret("a.pem", "-----BEGIN EC PRIVATE KEY-----\nMHcC\n-----END"));
    EXPECT_TRUE(may_hold_secret("admin-token.txt", "abc"));
    EXPECT_FALSE(may_hold_secret("a.sh", "PGPASSWORD=\"$1\" psql"));
    EXPECT_FALSE(
        may_hold_secret("a.py", "token = next(words)\nif token == 'x': f(password=password)"));
}

}  // namespace
}  // namespace walrus::harness
