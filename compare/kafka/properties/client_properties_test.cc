#include "compare/kafka/properties/client_properties.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include "compare/kafka/kafka_options.h"
#include "compare/kafka/rdkafka_handle.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"
#include "walrus/net/tls/key_store.h"

namespace walrus::compare {
namespace {

Result<ClientProperties> properties_from(const std::string& text, harness::Settings settings = {}) {
    const harness::ScratchDirectory directory;
    settings["client_file"] = directory.path() + "/client.properties";
    WALRUS_RETURN_IF_ERROR(harness::write_whole_file(settings["client_file"], text));
    harness::SettingsReader reader(settings);
    return read_client_properties(reader);
}

TEST(ClientProperties, AFileOfLibrdkafkaKeepsItsBackslashes) {
    const auto read = properties_from("\xef\xbb\xbf# c\r\nsasl.password = a\\n=b#\\\r\n\nacks=1");
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(read->common, (harness::Settings{{"sasl.password", "a\\n=b#\\"}, {"acks", "1"}}));
}

TEST(ClientProperties, AFileOfTheJavaClientIsTranslated) {
    const auto read = properties_from(R"(! comment
bootstrap.servers=elsewhere:9092
security.protocol: SASL_SSL
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
    username = 'caf\u00e9' \
    password="a=\\"b;";
ssl.endpoint.identification.algorithm=
buffer.memory 2048
delivery.timeout.ms=5000
request.timeout.ms=1200000
key.serializer=org.apache.kafka.common.serialization.StringSerializer
partition.assignment.strategy=org.apache.kafka.clients.consumer.CooperativeStickyAssignor
)");
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(read->common,
              (harness::Settings{{"security.protocol", "SASL_SSL"},
                                 {"sasl.username", "caf\xc3\xa9"},
                                 {"sasl.password", "a=\"b;"},
                                 {"ssl.endpoint.identification.algorithm", "none"},
                                 {"queue.buffering.max.kbytes", "2"},
                                 {"message.timeout.ms", "5000"},
                                 {"request.timeout.ms", "900000"},
                                 {"partition.assignment.strategy", "cooperative-sticky"}}));
    EXPECT_THAT(read->ignored, testing::ElementsAre("key.serializer"));
}

TEST(ClientProperties, TheIdentitiesOfTheUsersApplicationAreNeverUsed) {
    const auto read =
        properties_from("group.id=billing\ntransactional.id=t\ngroup.instance.id=i\n");
    EXPECT_THAT(read->common, testing::IsEmpty());
    EXPECT_EQ(read->group_prefix, "billing-");
}

TEST(ClientProperties, ASettingOverridesTheFileUnderEitherName) {
    const auto read = properties_from("linger.ms=1\n", {{"client.queue.buffering.max.ms", "9"}});
    EXPECT_EQ(read->common, (harness::Settings{{"linger.ms", "9"}}));
}

TEST(ClientProperties, ErrorsNameTheCauseAndQuoteNoPassword) {
    const auto problem = [](const std::string& text) {
        return properties_from(text).error().message;
    };
    EXPECT_THAT(problem("lingr.ms=5"), testing::HasSubstr("rejects the property lingr.ms"));
    EXPECT_THAT(problem("acks=1\nhunter2"), testing::EndsWith(":2: the line must be name=value"));
    EXPECT_THAT(problem(std::string("a\0=\0", 4)), testing::HasSubstr("UTF-16"));
    EXPECT_THAT(problem("sasl.jaas.config=Krb5LoginModule required useKeyTab=true;"),
                testing::HasSubstr("sasl.kerberos"));
    EXPECT_THAT(problem("ssl.truststore.location=/nonexistent"),
                testing::HasSubstr("/nonexistent"));
}

TEST(ClientProperties, EveryClientStartsWithValuesThatOnlyJavaAccepts) {
    for (const char* text :
         {"batch.size=0", "retries=0", "group.protocol=classic", "auto.register.schemas=false",
          "spring.json.trusted.packages=*", "max.request.size=9000000\nfetch.max.bytes=500000",
          "max.in.flight.requests.per.connection=10", "reconnect.backoff.ms=20000",
          "max.poll.interval.ms=8000", "max.poll.interval.ms=2147483647", "linger.ms=40000",
          "connections.max.idle.ms=-1",
          "ssl.keystore.location=", "partition.assignment.strategy=com.example.Assignor"}) {
        SCOPED_TRACE(text);
        const auto read = properties_from(text);
        ASSERT_TRUE(read) << read.error().message;
        KafkaOptions options = *parse_kafka_options(Brand::kKafka, {}, {});
        options.client = *read;
        EXPECT_TRUE(make_rd_handle(RD_KAFKA_PRODUCER, stream_producer_properties(options)));
        for (const auto properties :
             {admin_properties, consumer_properties, group_consumer_properties}) {
            EXPECT_TRUE(make_rd_handle(RD_KAFKA_CONSUMER, properties(options)));
        }
    }
}

TEST(ClientProperties, ASecuritySettingThatCannotTakeEffectIsRejected) {
    for (const char* text :
         {"ssl.enabled.protocols=TLSv1.1", "ssl.cipher.suites=TLS_NONE",
          "ssl.protocol=TLSv1.2\nssl.cipher.suites=TLS_AES_128_GCM_SHA256",
          "ssl.keystore.type=PKCS11", "sasl.login.class=com.example.Login",
          "ssl.engine.factory.class=com.example.Engine", "producer.security.protocol=SSL",
          "securty.protocol=SSL",
          "sasl.jaas.config=Scram required username=a password=b tokenauth=true;"}) {
        EXPECT_FALSE(properties_from(text)) << text;
    }
}

TEST(ClientProperties, PropertiesForBrokersAndEmbeddedClientsAreIgnored) {
    const auto read = properties_from(
        "security.protocol=SSL\nssl.client.auth=required\nconsumer.security.protocol=SSL");
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_THAT(read->ignored,
                testing::UnorderedElementsAre("ssl.client.auth", "consumer.security.protocol"));
}

class ConfigProviders : public ::testing::Test {
protected:
    void SetUp() override {
        ASSERT_TRUE(harness::write_whole_file(path() + "/secrets", "pw=hunter\\u0032\n"));
        ASSERT_TRUE(harness::write_whole_file(path() + "/user", "tester\n"));
    }
    std::string path() const { return directory_.path(); }
    static Result<ClientProperties> resolved(const std::string& text,
                                             harness::Settings settings = {}) {
        return properties_from(R"(config.providers=f, d, e
config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
)" + text,
                               std::move(settings));
    }

private:
    const harness::ScratchDirectory directory_;
};

TEST_F(ConfigProviders, ValuesAreResolvedAndMasked) {
    ::setenv("TEST_APP", "billing", 1);
    const auto read = resolved("config.providers.f.param.allowed.paths=" + path() +
                                   "\nsasl.password=${f:" + path() +
                                   "/secrets:pw}${x}\nsasl.username=${d:" + path() + ":user}",
                               {{"client.client.id", "${e:TEST_APP}"}});
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(read->common, (harness::Settings{{"sasl.password", "hunter2${x}"},
                                               {"sasl.username", "tester"},
                                               {"client.id", "billing"}}));
    harness::Settings config = {{"producer.sasl.username", "tester"}};
    read->mask_in(config);
    EXPECT_EQ(config.at("producer.sasl.username"), "[hidden]");
}

TEST_F(ConfigProviders, ErrorsNameTheCauseAndQuoteNoValue) {
    const auto problem = [](const std::string& text) { return resolved(text).error().message; };
    const std::string use = "linger.ms=${f:" + path() + "/secrets:pw}\n";
    EXPECT_THAT(problem("security.protocol=${d:" + path() + ":user}"),
                testing::HasSubstr("\"[hidden]\""));
    EXPECT_THAT(problem(use + "config.providers.f.param.allowed.paths=" + path() + "/user"),
                testing::HasSubstr("outside allowed.paths"));
    EXPECT_THAT(problem(use + "config.providers.f.class=com.example.Vault"),
                testing::HasSubstr("must be Kafka's"));
    EXPECT_THAT(problem("client.id=${e:PATH}\nconfig.providers.e.param.allowlist.pattern=KAFKA_.*"),
                testing::HasSubstr("does not match"));
}

TEST_F(ConfigProviders, SettingsThatAWorkerAcceptsAreNotResolved) {
    EXPECT_EQ(resolved("", {{"producer.client.id", "${e:PATH}"}})->producer.at("client.id"),
              "${e:PATH}");
}

TEST(Truststore, ADamagedStoreIsAnError) {
    EXPECT_FALSE(net::trusted_certificates("not a store", ""));
    EXPECT_FALSE(net::trusted_certificates("\xfe\xed\xfe\xed" + std::string(40, '\xff'), ""));
}

}  // namespace
}  // namespace walrus::compare
