#include "walrus/client/kafka_link.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "walrus/base/random.h"
#include "walrus/protocol/kafka/sasl_messages.h"
#include "walrus/protocol/scram.h"

namespace walrus::client {
namespace {

using protocol::kafka::ErrorCode;

constexpr std::size_t kMaxFrameBytes = 256 << 20;
constexpr std::size_t kReadAtOnce = 256 << 10;

Errc errc_of(ErrorCode code) {
    switch (code) {
        case ErrorCode::kUnknownTopicOrPartition:
        case ErrorCode::kGroupIdNotFound: return Errc::kNotFound;
        case ErrorCode::kTopicAlreadyExists: return Errc::kAlreadyExists;
        case ErrorCode::kOffsetOutOfRange: return Errc::kOutOfRange;
        case ErrorCode::kMessageTooLarge: return Errc::kTooLarge;
        case ErrorCode::kCorruptMessage: return Errc::kCorruption;
        case ErrorCode::kRequestTimedOut: return Errc::kTimeout;
        case ErrorCode::kUnsupportedVersion: return Errc::kUnsupported;
        case ErrorCode::kPolicyViolation: return Errc::kResourceExhausted;
        case ErrorCode::kLeaderNotAvailable:
        case ErrorCode::kNotLeaderOrFollower:
        case ErrorCode::kNotController:
        case ErrorCode::kNotCoordinator:
        case ErrorCode::kCoordinatorNotAvailable:
        case ErrorCode::kCoordinatorLoadInProgress:
        case ErrorCode::kNotEnoughReplicas: return Errc::kNotLeader;
        case ErrorCode::kUnknownMemberId:
        case ErrorCode::kIllegalGeneration:
        case ErrorCode::kRebalanceInProgress:
        case ErrorCode::kNonEmptyGroup: return Errc::kBusy;
        case ErrorCode::kInvalidTopicException:
        case ErrorCode::kInvalidPartitions:
        case ErrorCode::kInvalidReplicationFactor:
        case ErrorCode::kInvalidConfig:
        case ErrorCode::kInvalidRequest:
        case ErrorCode::kInvalidGroupId:
        case ErrorCode::kInvalidRecord: return Errc::kInvalidArgument;
        default: return Errc::kIo;
    }
}

}  // namespace

Error kafka_error(ErrorCode code, std::string_view what, std::string_view message) {
    std::string text(what);
    text += ": ";
    text += message.empty() ? protocol::kafka::error_name(code) : message;
    return {errc_of(code), std::move(text)};
}

Result<KafkaLink> KafkaLink::connect(const Address& address, const KafkaOptions& options) {
    std::map<std::string, std::string> login = {{"security.protocol", ""},
                                                {"sasl.mechanism", "SCRAM-SHA-256"},
                                                {"sasl.username", ""},
                                                {"sasl.password", ""}};
    for (const auto& [name, value] : options.properties) {
        if (!login.contains(name))
            return Error{Errc::kInvalidArgument,
                         fmt::format("-X {} is not supported by this command, which accepts only "
                                     "security.protocol, sasl.mechanism, sasl.username and "
                                     "sasl.password; use the --tls-* options for TLS",
                                     name)};
        login[name] = value;
    }
    std::string& protocol = login["security.protocol"];
    for (char& c : protocol) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    if (protocol.ends_with("ssl") && !options.tls)
        return Error{Errc::kInvalidArgument,
                     "-X security.protocol=" + protocol + " also requires --tls-ca"};
    auto stream = TcpStream::connect(address, options.timeout_ms, options.tls);
    if (!stream) return std::move(stream).error();
    KafkaLink link(std::move(*stream), address, options);
    if (!login["sasl.username"].empty())
        WALRUS_RETURN_IF_ERROR(
            link.log_in(login["sasl.mechanism"], login["sasl.username"], login["sasl.password"]));
    return link;
}

Status KafkaLink::log_in(const std::string& mechanism, const std::string& user,
                         const std::string& password) {
    using namespace protocol::kafka;
    const auto refused = [&](std::string_view why) {
        return Error{Errc::kInvalidArgument,
                     peer_ + ": cannot authenticate as " + user + ": " + std::string(why)};
    };
    const auto say = [&](const std::string& message) -> Result<std::string> {
        const auto answer =
            ask<SaslAuthenticateResponse>(SaslAuthenticateRequest{as_bytes(message)}, 1);
        if (!answer) return answer.error();
        if (answer->error != ErrorCode::kNone) return refused(answer->error_message.value_or(""));
        return std::string(as_text(answer->auth_bytes));
    };
    const auto hash = protocol::parse_mechanism(mechanism);
    const bool is_plain = mechanism == "PLAIN";
    if (!hash && !is_plain) return hash.error();
    const auto chosen = ask<SaslHandshakeResponse>(SaslHandshakeRequest{mechanism}, 1);
    if (!chosen) return chosen.error();
    if (chosen->error != ErrorCode::kNone)
        return refused(
            "the listener does not offer this SASL mechanism; check the broker's "
            "client_authentication (client_login) setting");
    if (is_plain) {
        const Result<std::string> accepted = say('\0' + user + '\0' + password);
        return accepted ? Status() : accepted.error();
    }

    SystemRandom random;
    protocol::ScramClient client(*hash, user,
                                 std::to_string(random.next()) + std::to_string(random.next()));
    Result<std::string> said = say(client.first());
    if (said) said = client.last(*said, password);
    if (said) said = say(*said);
    if (!said) return said.error();
    return client.is_proof(*said) ? Status() : refused("the broker's SCRAM signature is invalid");
}

KafkaLink::KafkaLink(TcpStream stream, const Address& address, const KafkaOptions& options)
    : stream_(std::move(stream)),
      peer_(address.to_string()),
      client_id_(options.client_id),
      timeout_ms_(options.timeout_ms),
      decoder_(protocol::LengthOrder::kBigEndian, kMaxFrameBytes),
      room_(kReadAtOnce) {}

protocol::kafka::RequestId KafkaLink::next_id(std::int16_t version) {
    last_id_ = last_id_ == INT32_MAX ? 1 : last_id_ + 1;
    return {.version = version, .correlation_id = last_id_, .client_id = client_id_};
}

Error KafkaLink::fail(Error error) {
    lost_ = true;
    return {error.code, peer_ + ": " + error.message};
}

Status KafkaLink::send_frame(const std::string& frame, const protocol::kafka::RequestId& id) {
    if (lost_) return fail({Errc::kClosed, "the connection was lost"});
    const Status sent = stream_.send_all(as_bytes(frame), TcpStream::deadline_ns(timeout_ms_));
    if (!sent) return fail(sent.error());
    unanswered_.push_back(id);
    return {};
}

Result<Bytes> KafkaLink::next_frame() {
    if (lost_ || unanswered_.empty()) return fail({Errc::kClosed, "the connection was lost"});
    const std::uint64_t deadline = TcpStream::deadline_ns(timeout_ms_);
    while (true) {
        const auto frame = decoder_.next();
        if (!frame) return fail(frame.error());
        if (frame->has_value()) return **frame;
        const auto got = stream_.receive(room_, deadline);
        if (!got) return fail(got.error());
        if (*got == 0) return fail({Errc::kClosed, "the broker closed the connection"});
        decoder_.feed(Bytes(room_).first(*got));
    }
}

}  // namespace walrus::client
