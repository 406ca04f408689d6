#include "compare/kafka/properties/client_properties.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "compare/kafka/properties/truststore.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"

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

TEST(Truststore, ADamagedStoreIsAnError) {
    EXPECT_FALSE(trusted_certificates("not a store", ""));
    EXPECT_FALSE(trusted_certificates("\xfe\xed\xfe\xed" + std::string(40, '\xff'), ""));
}

}  // namespace
}  // namespace walrus::compare
