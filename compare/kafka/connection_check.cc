#include "compare/kafka/connection_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "compare/kafka/properties/tls_settings.h"
#include "compare/kafka/rdkafka_handle.h"

namespace walrus::compare {
namespace {

constexpr int kConnectAttemptMs = 250;
constexpr int kSilentAttempts = 15;  // Their timeouts add up to 30 s.
constexpr int kFailedAttempts = 8;

struct ConnectionFailure {
    rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
    std::string reason = "no response within 30 s";

    bool is_final() const {
        return code == RD_KAFKA_RESP_ERR__AUTHENTICATION || code == RD_KAFKA_RESP_ERR__SSL;
    }
};

void on_connection_error(rd_kafka_t*, int code, const char* reason, void* opaque) {
    auto& failure = *static_cast<ConnectionFailure*>(opaque);
    if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN && failure.code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return;  // This summary follows the more specific error.
    }
    if (!failure.is_final()) failure = {static_cast<rd_kafka_resp_err_t>(code), reason};
}

std::string connection_hint(const ConnectionFailure& failure) {
    if (failure.code == RD_KAFKA_RESP_ERR__AUTHENTICATION &&
        failure.reason.find("invalid credentials with SASL mechanism SCRAM") != std::string::npos &&
        !why_no_scram_with_kafka4().empty()) {
        return "check the username and the password. If they are right, the cause is " +
               why_no_scram_with_kafka4();
    }
    if (failure.code == RD_KAFKA_RESP_ERR__AUTHENTICATION) {
        return "check the username, the password and sasl.mechanism";
    }
    if (failure.code == RD_KAFKA_RESP_ERR__SSL) {
        return "check security.protocol and the trusted certificates (ssl.ca.location or "
               "ssl.truststore.location)";
    }
    return "check the address, and whether the listener requires TLS or SASL (security.protocol)";
}

}  // namespace

std::string why_no_scram_with_kafka4() {
    // Older versions repeat the client's nonce, which Kafka 4 reports as invalid credentials.
    constexpr int kFirstVersionWithCorrectScram = 0x02060100;
    if (rd_kafka_version() >= kFirstVersionWithCorrectScram) return "";
    return fmt::format(
        "librdkafka {}: SCRAM with Kafka 4 needs librdkafka 2.6.1 or newer. Install one, for "
        "example with 'micromamba create -p ~/librdkafka -c conda-forge librdkafka', and run the "
        "harness with LD_LIBRARY_PATH=~/librdkafka/lib",
        rd_kafka_version_str());
}

Status check_connection(const harness::Settings& properties) {
    ConnectionFailure failure;
    client::RdConf conf(rd_kafka_conf_new());
    rd_kafka_conf_set_log_cb(conf.get(), nullptr);
    rd_kafka_conf_set_error_cb(conf.get(), on_connection_error);
    rd_kafka_conf_set_opaque(conf.get(), &failure);
    const auto client = new_kafka_client(RD_KAFKA_CONSUMER, std::move(conf), properties);
    if (!client) return client.error();
    int attempts_left = kSilentAttempts;
    while (attempts_left-- > 0 && !failure.is_final()) {
        // The timeout grows while nothing has failed, so that a distant cluster can respond.
        const int timeout_ms =
            kConnectAttemptMs *
            (failure.code == RD_KAFKA_RESP_ERR_NO_ERROR ? kSilentAttempts - attempts_left : 1);
        if (request_metadata(**client, false, timeout_ms) == RD_KAFKA_RESP_ERR_NO_ERROR) return {};
        rd_kafka_poll(client->get(), 0);
        if (failure.code != RD_KAFKA_RESP_ERR_NO_ERROR) {
            attempts_left = std::min(attempts_left, kFailedAttempts);
        }
    }
    return Error{Errc::kClosed,
                 fmt::format("cannot connect to {}: {}; {}", properties.at("bootstrap.servers"),
                             failure.reason, connection_hint(failure))};
}

}  // namespace walrus::compare
