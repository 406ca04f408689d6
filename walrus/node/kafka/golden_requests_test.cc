// Every request in every version, in the bytes of Kafka's own client library
// (protocol/testdata/kafka_clients.txt), is answered with something that its client can read.
#include <build_paths.h>
#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "walrus/node/kafka/test_kafka.h"
#include "walrus/protocol/kafka/sasl_messages.h"

namespace walrus::node::kafka {
namespace {

using namespace wire;

std::string from_hex(const std::string& hex) {
    std::string bytes;
    for (std::size_t i = 0; i + 1 < hex.size(); i += 2)
        bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    return bytes;
}

template <class Response>
bool is_response(std::string_view frame, std::int16_t version, std::int32_t correlation_id) {
    const auto response =
        decode_response<Response>(as_bytes(frame).subspan(4), {version, correlation_id, {}});
    EXPECT_TRUE(response) << response.error().to_string();
    return response.has_value();
}

bool can_be_read(ApiKey key, std::string_view frame, std::int16_t version, std::int32_t id) {
    return with_types(
        key, [&]<class, class Response>() { return is_response<Response>(frame, version, id); });
}

TEST(GoldenRequests, EachIsAnsweredWithAResponseOfItsVersion) {
    std::ifstream file(WALRUS_KAFKA_VECTORS);
    std::size_t requests = 0;
    for (std::string line; std::getline(file, line);) {
        std::istringstream words(line);
        std::string direction;
        std::string kind;
        std::string hex;
        int key = 0;
        std::int16_t version = 0;
        words >> direction >> key >> version >> kind >> hex;
        if (direction != "request") continue;
        SCOPED_TRACE(line.substr(0, 40));
        KafkaFixture kafka;
        const auto api = static_cast<ApiKey>(key);
        std::string frame = begin_request(api, {version, 7, "golden"});
        if (hex != "-") frame += from_hex(hex);
        const std::uint64_t number = kafka.send(as_bytes(frame).subspan(4));
        ASSERT_TRUE(kafka.run_until([&] { return kafka.answered(number); }, 200'000));
        kafka.skip_ms(200'000);  // No timer may respond a second time.
        EXPECT_FALSE(kafka.closed(number));
        EXPECT_TRUE(can_be_read(api, kafka.replies->sent[number]->bytes, version, 7));
        ++requests;
    }
    std::size_t expected = 0;
    for (const Api& api : kApis)
        expected += 2 * static_cast<std::size_t>(api.max_version - api.min_version + 1);
    EXPECT_EQ(requests, expected);
}

}  // namespace
}  // namespace walrus::node::kafka
