#include "walrus/client/kafka_link.h"

#include <poll.h>

#include <algorithm>
#include <map>
#include <utility>

#include "walrus/base/random.h"
#include "walrus/client/connection_settings.h"
#include "walrus/protocol/kafka/cluster_messages.h"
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
        case ErrorCode::kReplicaNotAvailable:
        case ErrorCode::kOffsetNotAvailable:
        case ErrorCode::kNotController:
        case ErrorCode::kNotCoordinator:
        case ErrorCode::kCoordinatorNotAvailable:
        case ErrorCode::kCoordinatorLoadInProgress:
        case ErrorCode::kNotEnoughReplicas: return Errc::kNotLeader;
        case ErrorCode::kUnknownMemberId:
        case ErrorCode::kIllegalGeneration:
        case ErrorCode::kRebalanceInProgress:
        case ErrorCode::kGroupSubscribedToTopic:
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
    const auto settings = connection_settings(options);
    if (!settings) return settings.error();
    auto stream = open_stream(address, *settings, options.timeout_ms);
    if (!stream) return std::move(stream).error();
    KafkaLink link(std::move(*stream), address, options);
    if (const auto& sasl = settings->sasl)
        WALRUS_RETURN_IF_ERROR(link.log_in(sasl->mechanism, sasl->username, sasl->password));
    return link;
}

Result<std::int16_t> KafkaLink::max_version(protocol::kafka::ApiKey api) {
    using namespace protocol::kafka;
    if (max_versions_.empty()) {
        const auto response = ask<ApiVersionsResponse>(ApiVersionsRequest{}, 0);
        if (!response) return response.error();
        for (const ApiVersionRange& range : response->api_keys)
            max_versions_[static_cast<ApiKey>(range.key)] = range.max_version;
    }
    return max_versions_.try_emplace(api, std::int16_t{-1}).first->second;
}

void KafkaLink::note_throttle(std::int32_t throttle_time_ms) {
    if (throttle_time_ms > 0)
        throttled_until_ns_ = TcpStream::deadline_ns(static_cast<std::uint32_t>(throttle_time_ms));
}

void KafkaLink::wait_for_throttle() {
    const std::uint64_t until_ns = std::exchange(throttled_until_ns_, 0);
    if (const std::uint64_t now_ns = system_clock().monotonic_ns(); now_ns < until_ns)
        ::poll(nullptr, 0, static_cast<int>((until_ns - now_ns) / 1'000'000));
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
    wait_for_throttle();
    const Status sent = stream_.send_all(as_bytes(frame), TcpStream::deadline_ns(timeout_ms_));
    if (!sent) return fail(sent.error());
    unanswered_.push_back(id);
    return {};
}

Result<Bytes> KafkaLink::next_frame() {
    if (lost_ || unanswered_.empty()) return fail({Errc::kClosed, "the connection was lost"});
    wait_for_throttle();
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
