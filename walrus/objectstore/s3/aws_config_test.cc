// These tests only choose addresses, and send no request.
#include "walrus/objectstore/s3/aws_config.h"

#include <gtest/gtest.h>

#include "walrus/testing/sim_clock.h"
#include "walrus/testing/sim_env.h"

namespace walrus::objectstore::s3 {
namespace {

class AwsConfigTest : public ::testing::Test {
protected:
    void write_config(std::string_view text) { disk_.write_file("/config", as_bytes(text)); }
    AwsConfig config() { return {environment_, disk_}; }

    testing::SimEnv disk_;
    Environment environment_ = {{"AWS_CONFIG_FILE", "/config"}};
};

TEST_F(AwsConfigTest, EachSourceOfAnEndpointOverridesTheLessSpecificOnes) {
    const auto sts_url = [this] { return config().sts_url("eu-west-1").value(); };
    EXPECT_EQ(sts_url(), "https://sts.eu-west-1.amazonaws.com/");
    write_config("[default]\nendpoint_url = profile\n");
    EXPECT_EQ(sts_url(), "profile");
    write_config(
        "[default]\nendpoint_url = profile\nservices = own\n"
        "[services own]\nsts =\n  endpoint_url = section\nsqs =\n  endpoint_url = queue\n");
    EXPECT_EQ(sts_url(), "section");
    EXPECT_EQ(config().endpoint_url("s3").value(), "profile");
    environment_["AWS_ENDPOINT_URL"] = "all";
    EXPECT_EQ(sts_url(), "all");
    environment_["AWS_ENDPOINT_URL_STS"] = "one";
    EXPECT_EQ(sts_url(), "one");
    EXPECT_EQ(config().endpoint_url("s3").value(), "all");
}

TEST_F(AwsConfigTest, ANestedKeyIsNotAKeyOfTheProfile) {
    write_config("[default]\r\n  sqs =\r\n    endpoint_url = queue\r\n  region = here\r\n");
    EXPECT_EQ(config().endpoint_url("s3").value(), "");
    EXPECT_EQ(config().profile()["region"], "here");
}

TEST_F(AwsConfigTest, OnlyTheEndpointsOfTheProfileCanBeIgnored) {
    write_config("[default]\nendpoint_url = profile\nignore_configured_endpoint_urls = true\n");
    environment_["AWS_ENDPOINT_URL_STS"] = "one";
    EXPECT_EQ(config().endpoint_url("s3").value(), "");
    EXPECT_EQ(config().endpoint_url("sts").value(), "one");
    environment_["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"] = "false";
    EXPECT_EQ(config().endpoint_url("s3").value(), "profile");
}

TEST_F(AwsConfigTest, AStoreRejectsAWrongProfileUnlessItHasItsOwnEndpoint) {
    testing::SimClock clock;
    SeededRandom random(1);
    for (const char* text : {"[default]\nendpoint_url = no-url", "[default]\nservices = absent"}) {
        write_config(text);
        Options options{.url = "s3://bucket", .environment = environment_};
        EXPECT_FALSE(open(options, disk_, clock, random)) << text;
        options.endpoint = "http://127.0.0.1:9000";
        EXPECT_TRUE(open(options, disk_, clock, random)) << text;
    }
}

}  // namespace
}  // namespace walrus::objectstore::s3
