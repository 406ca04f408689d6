#include "harness/driver/secrets.h"

#include <gmock/gmock.h>

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(Secrets, AreRecognisedByTheirNamesAndByTheTextAroundThem) {
    for (const char* name : {"env.API_KEY", "env.REDISCLI_AUTH", "env.MYSQL_PWD", "env.STRIPE_KEY"})
        EXPECT_EQ(mask_secrets({{name, "hunter2"}}).at(name), kMaskedSecret) << name;
    for (const char* text :
         {"db --password hunter2 -v", "db --password 'a hunter2'", "postgres://bob:hunter2@h/db",
          "port 1\nrequirepass hunter2\n", "a:\n  db_pass: a hunter2\n", R"({"dbPass":"hunter2"})",
          "machine h login bob password hunter2", "curl -u bob:hunter2 h", "mysql -phunter2",
          "redis-cli -a hunter2", "curl -H 'Authorization: Bearer hunter2' h",
          R"(psql -c "ALTER USER bob PASSWORD 'hunter2'")", "sh -c 'PGPASSWORD=hunter2 psql'"}) {
        EXPECT_THAT(mask_secrets({{"start", text}}).at("start"), Not(HasSubstr("hunter2")));
        EXPECT_THAT(mask_secret_argument(text), Not(HasSubstr("hunter2")));
    }
}

TEST(Secrets, OrdinarySettingsAndScriptsHaveNone) {
    const Settings settings = {
        {"broker.ssl.client.auth", "required"},
        {"env.PWD", "/srv"},
        {"env.PARTITION_KEY", "customer"},
        {"start", "db --auth --no-password {data} --url http://{host}:{port.client}/a@b -p 1"},
        {"client", R"(sh -c 'db --password "$PW"')"},
        {"config.db.conf", "# The password is optional.\nproxy_pass backend;\n"}};
    EXPECT_EQ(mask_secrets(settings), settings);
    SecretValues secrets;
    EXPECT_FALSE(secrets.add_text("PASS=0\necho \"PASS: compaction\"\ndb --password $pw\n",
                                  SecretSyntax::kShell));
    EXPECT_FALSE(secrets.add_text(
        "auth = user\ntoken = next(words)\nif token == 'x': pass\nf('password=' + pw + ';')\n",
        SecretSyntax::kCode));
}

TEST(Secrets, AValueIsMaskedWhereNothingMarksIt) {
    SecretValues secrets;
    EXPECT_TRUE(secrets.add_text("connect('host=h password=wasp')", SecretSyntax::kCode));
    secrets.add_setting("env.TOKEN", "7");
    EXPECT_EQ(secrets.mask("7 wasps rejected wasp"), "7 wasps rejected [hidden]");
    EXPECT_EQ(secrets.mask_setting("start", "db wasp"), "db [hidden]");
}

}  // namespace
}  // namespace walrus::harness
