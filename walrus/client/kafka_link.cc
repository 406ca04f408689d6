#include "walrus/client/kafka_link.h"

#include <poll.h>

#include <algorithm>
#include <map>
#include <utility>

#include "walrus/base/random.h"
#include "walrus/client/connection_settings.h"
#include "walrus/oauth/sasl_message.h"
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
    if (!settings->sasl) return link;
    link.sasl_ = *settings->sasl;
    WALRUS_RETURN_IF_ERROR(link.log_in());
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

bool is_login_error(const Error& error) {
    return error.message.find(": cannot authenticate as ") != std::string::npos;
}

Error KafkaLink::login_error(std::string_view why) const {
    return {Errc::kInvalidArgument,
            peer_ + ": cannot authenticate as " + sasl_.username + ": " + std::string(why)};
}

Result<std::string> KafkaLink::exchange_sasl(const std::string& message) {
    using namespace protocol::kafka;
    constexpr std::int64_t kLongestSessionMs = 86'400'000;
    const auto response =
        ask<SaslAuthenticateResponse>(SaslAuthenticateRequest{as_bytes(message)}, 1);
    if (!response) return response.error();
    if (response->error != ErrorCode::kNone)
        return login_error(response->error_message.value_or(""));
    if (response->session_lifetime_ms > 0)
        renew_session_ns_ = TcpStream::deadline_ns(static_cast<std::uint32_t>(
            std::min(response->session_lifetime_ms, kLongestSessionMs) * 3 / 4));
    return std::string(as_text(response->auth_bytes));
}

Status KafkaLink::present_token() {
    const auto token = oauth::client_token(sasl_.client_credentials, system_clock());
    if (!token) return token.error();
    const auto response =
        exchange_sasl(oauth::encode_client_message(token->value, sasl_.extensions));
    if (!response) return response.error();
    if (response->empty()) return {};
    return login_error("the broker rejects the token with " + *response +
                       "; the broker's log names the check that failed");
}

Status KafkaLink::log_in() {
    using namespace protocol::kafka;
    renew_session_ns_ = UINT64_MAX;
    const auto hash = protocol::parse_mechanism(sasl_.mechanism);
    const bool is_token = sasl_.mechanism == oauth::kMechanism;
    if (!hash && !is_token && sasl_.mechanism != "PLAIN") return hash.error();
    const auto chosen = ask<SaslHandshakeResponse>(SaslHandshakeRequest{sasl_.mechanism}, 1);
    if (!chosen) return chosen.error();
    if (chosen->error != ErrorCode::kNone)
        return login_error(
            "the listener does not offer this SASL mechanism; check the broker's "
            "client_authentication setting, and whether the mechanism needs TLS");
    if (is_token) return present_token();
    if (!hash) {
        const auto accepted = exchange_sasl('\0' + sasl_.username + '\0' + sasl_.password);
        return accepted ? Status() : accepted.error();
    }

    SystemRandom random;
    protocol::ScramClient client(*hash, sasl_.username,
                                 std::to_string(random.next()) + std::to_string(random.next()));
    Result<std::string> said = exchange_sasl(client.first());
    if (said) said = client.last(*said, sasl_.password);
    if (said) said = exchange_sasl(*said);
    if (!said) return said.error();
    return client.is_proof(*said) ? Status()
                                  : login_error("the broker's SCRAM signature is invalid");
}

Status KafkaLink::renew_session() {
    std::deque<std::string> frames = std::exchange(early_frames_, {});
    while (frames.size() < unanswered_.size()) {
        const Result<Bytes> frame = read_frame();
        if (!frame) return frame.error();
        frames.emplace_back(as_text(*frame));
    }
    std::deque<protocol::kafka::RequestId> in_flight = std::exchange(unanswered_, {});
    Status renewed = log_in();
    lost_ = lost_ || !renewed;
    unanswered_ = std::move(in_flight);
    early_frames_ = std::move(frames);
    return renewed;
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
    if (system_clock().monotonic_ns() >= renew_session_ns_) WALRUS_RETURN_IF_ERROR(renew_session());
    const Status sent = stream_.send_all(as_bytes(frame), TcpStream::deadline_ns(timeout_ms_));
    if (!sent) return fail(sent.error());
    unanswered_.push_back(id);
    return {};
}

Result<Bytes> KafkaLink::next_frame() {
    if (lost_ || unanswered_.empty()) return fail({Errc::kClosed, "the connection was lost"});
    if (early_frames_.empty()) return read_frame();
    early_frame_ = std::move(early_frames_.front());
    early_frames_.pop_front();
    return as_bytes(early_frame_);
}

Result<Bytes> KafkaLink::read_frame() {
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
