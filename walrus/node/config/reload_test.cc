#include "walrus/node/config/reload.h"

#include <gtest/gtest.h>

namespace walrus::node {
namespace {

ResolvedConfig config_of(const std::vector<Given>& given) {
    return resolve_config(given).value();
}

TEST(Reload, TheLogsSettingsAreTakenOverAndOthersNeedARestart) {
    const ResolvedConfig running = config_of({{"node_id", {"3"}, "--node-id"}});
    const ResolvedConfig read = config_of({{"node_id", {"4"}, "w.toml:1"},
                                           {"log_level", {"debug"}, "w.toml:2"},
                                           {"log_format", {"json"}, "w.toml:3"},
                                           {"workers", {"9"}, "w.toml:4"}});
    const Reload found = reload(running, read);
    EXPECT_EQ(found.taken, "log_level = \"debug\", log_format = \"json\"");
    EXPECT_EQ(found.need_restart, "node_id, workers");
    EXPECT_EQ(found.config.config.log_level, LogLevel::kDebug);
    EXPECT_EQ(found.config.config.node_id, 3U);
    EXPECT_EQ(found.config.origins.at("log_level"), "w.toml:2");
    EXPECT_EQ(found.config.origins.at("node_id"), "--node-id");

    const Reload back = reload(found.config, running);
    EXPECT_EQ(back.taken, "log_level = \"info\", log_format = \"logfmt\"");
    EXPECT_EQ(back.need_restart, "");
    EXPECT_FALSE(back.config.origins.contains("log_level"));
}

TEST(Reload, TlsForClientsIsTakenOver) {
    const ResolvedConfig running = config_of({});
    const ResolvedConfig read = config_of({{"client_tls", {"allowed"}, "w.toml:1"},
                                           {"client_tls_cert", {"c.pem"}, "w.toml:2"},
                                           {"client_tls_key", {"c.key"}, "w.toml:3"}});
    const Reload found = reload(running, read);
    EXPECT_EQ(found.need_restart, "");
    EXPECT_EQ(found.config.config.client_tls, ClientUse::kAllowed);
    EXPECT_EQ(found.config.config.client_tls_files.key, "c.key");
}

TEST(Reload, WhatIsTheSameIsNotWorthAWord) {
    const ResolvedConfig running = config_of({{"log_level", {"warn"}, "w.toml:1"}});
    const Reload found = reload(running, running);
    EXPECT_EQ(found.taken + found.need_restart, "");
}

}  // namespace
}  // namespace walrus::node
