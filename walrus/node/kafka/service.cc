#include "walrus/node/kafka/service.h"

#include <fmt/format.h>

#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "walrus/base/big_endian.h"
#include "walrus/base/log.h"
#include "walrus/node/kafka/caught_up.h"
#include "walrus/node/kafka/fetching/fetch.h"
#include "walrus/node/kafka/memory/request_memory.h"
#include "walrus/node/kafka/producing/end_txn_guard.h"
#include "walrus/node/kafka/producing/produce.h"
#include "walrus/node/kafka/producing/produce_window.h"
#include "walrus/node/kafka/quota_throttle.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/node/kafka/sasl.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// "/10.0.0.7" of "10.0.0.7:40312", as Kafka writes a client's host.
std::string host_of(std::string_view peer) {
    return "/" + std::string(peer.substr(0, peer.rfind(':')));
}

// What nobody misses who is not there to read the answer.
bool only_reads(ApiKey key) {
    return key == ApiKey::kFetch || key == ApiKey::kListOffsets ||
           key == ApiKey::kOffsetForLeaderEpoch || key == ApiKey::kDescribeConfigs ||
           key == ApiKey::kDescribeLogDirs;
}

// Who tries passwords gets no further with many of them; and a client's next try comes by itself.
constexpr std::uint64_t kRefusedLoginMs = 100;
// Bytes of a request of his.
constexpr std::uint32_t kMostOfStrangers = 64 << 10;

// A frame begins with its API key.
bool is_produce(Bytes frame) {
    return frame.size() >= 2 &&
           static_cast<ApiKey>(load_be<std::int16_t>(frame.data())) == ApiKey::kProduce;
}

}  // namespace

class KafkaService::Handler final : public net::ConnectionHandler,
                                    private broker::WaitingRoom::Guest {
public:
    Handler(KafkaService& service, std::string_view peer, const Listener* listener)
        : service_(service),
          context_(service.context(listener)),
          peer_(peer),
          fetch_session_(service.memory_) {
        if (context_.guard == nullptr) return;
        caller_ = std::make_shared<Caller>(*context_.guard, peer);
        throttle_ = std::make_shared<QuotaThrottle>(*context_.guard, [this] { ask_again(); });
    }
    ~Handler() override {
        service_.fetches_->forget(&fetch_session_);
        service_.produces_->forget(resends_);
        context_.broker.room().forget(*this);
    }

    bool may_take(Bytes frame, std::size_t unanswered) override;
    void on_frame(Bytes frame, net::ReplySlot slot) override;
    net::MemoryNeed memory_for(Bytes frame) const override {
        return service_.request_memory_->need_of(frame);
    }
    bool is_ready_for_request(std::size_t unanswered) override {
        return (unanswered == 0 || appends_) && (throttle_ == nullptr || !throttle_->is_muted());
    }
    void on_reply(std::uint64_t bytes) override {
        if (!appends_) service_.request_memory_->note_response(last_api_key_, bytes);
    }
    std::uint32_t most_frame_bytes() const override {
        return is_stranger() ? kMostOfStrangers : UINT32_MAX;
    }
    net::Reply on_bad_length(std::uint64_t length) override {
        refuse(is_stranger()
                   ? fmt::format("a request of {} bytes exceeds the limit of {} before "
                                 "authentication",
                                 length, kMostOfStrangers)
                   : fmt::format("a request of {} bytes exceeds max_request_bytes", length));
        return {};
    }
    // A node that stops refuses numbered batches, which makes their producers look for the leader.
    // It passes others on, since some clients would not send them again.
    bool clings() const override { return resends_.has_unnumbered(); }
    void on_input_end() override {
        ended_ = true;
        hurry();
    }
    void on_client_gone() override {
        gone_ = true;
        service_.fetches_->forget(&fetch_session_);
    }

private:
    // What waits, or waited, for other members of a group: one of the two.
    struct Waiting {
        std::weak_ptr<Call> join;
        std::weak_ptr<Call> sync;
    };

    void on_room() override { ask_again(); }
    // Nothing waits any longer for records, or for other members of a group.
    void hurry() {
        service_.fetches_->answer_now(&fetch_session_);
        answer_members_now();
        if (throttle_ != nullptr) throttle_->stop_delaying();
    }

    template <class Request>
    Status decode_and_handle(const RequestFrame& frame, Call& call);
    Status dispatch(const RequestFrame& frame, Call& call);
    // Who he is: sasl.h.
    bool is_stranger() const {
        const bool is_required = context_.listener == nullptr ? service_.admission_.is_required
                                                              : context_.listener->needs_login;
        return is_required && !sasl_.has_logged_in() && !is_certified();
    }
    bool may_ask(ApiKey key) const;
    // Sets the connection's principal.  Returns false if its certificate maps to no principal.
    bool identify();
    Status begin_login(const RequestFrame& frame, Call& call);
    Status go_on_with_login(const RequestFrame& frame, Call& call);
    void take_bare_frame(Bytes frame, net::ReplySlot slot);
    void refuse_login(const std::string& why, std::string answer, net::ReplySlot slot);
    void remember(Waiting waiting);
    void answer_members_now();
    void on_unsupported(const RequestFrame& frame, Call call);
    void refuse(const std::string& what);

    KafkaService& service_;
    const Context context_;
    const std::string peer_;
    const std::uint64_t number_ = ++service_.connections_;
    const std::shared_ptr<const void> alive_ = std::make_shared<int>();
    std::vector<Waiting> members_;
    Resends resends_;
    ProduceWindow produce_window_;
    FetchSession fetch_session_;
    Sasl sasl_;
    std::shared_ptr<Caller> caller_;           // Null: nobody asks what he may do.
    std::shared_ptr<QuotaThrottle> throttle_;  // Null exactly if `caller_` is.
    bool is_named_by_sasl_ = false;
    bool appends_ = false;  // The last request is a Produce.
    std::int16_t last_api_key_ = -1;
    bool ended_ = false;
    bool gone_ = false;
};

KafkaService::KafkaService(Parts parts, KafkaOptions options)
    : parts_(std::move(parts)),
      options_(std::move(options)),
      groups_(std::make_unique<broker::GroupCoordinator>(parts_.loop, parts_.random, parts_.offsets,
                                                         options_.groups)),
      memory_(parts_.memory ? parts_.memory : std::make_shared<net::MemoryBudget>(parts_.loop)),
      request_memory_(std::make_unique<RequestMemory>()),
      produces_(std::make_unique<Produces>(context(), parts_.io_loops)),
      fetches_(std::make_unique<Fetches>(context(), counters_, memory_, parts_.read_cache)),
      end_txn_guard_(std::make_unique<EndTxnGuard>()) {}

KafkaService::~KafkaService() = default;

Context KafkaService::context(const Listener* listener) const {
    return {parts_.broker, *groups_, parts_.offsets, parts_.loop,
            options_,      alive_,   parts_.guard,   listener};
}

std::unique_ptr<net::ConnectionHandler> KafkaService::make_handler(std::string_view peer,
                                                                   const Listener* listener) {
    return std::make_unique<Handler>(*this, peer, listener);
}

// Kafka's clients rely on it that a request finds done what those before it asked for.  A Produce
// need not wait for another one: their appends are begun, and so done, in their order.
bool KafkaService::Handler::may_take(Bytes frame, std::size_t unanswered) {
    const bool appends = is_produce(frame);
    if (unanswered > 0 && !(appends && appends_)) return false;
    const std::uint64_t now_ms = appends ? context_.loop.now_ms() : 0;
    if ((throttle_ != nullptr && throttle_->is_muted()) ||
        (appends && !produce_window_.is_open(unanswered, now_ms))) {
        context_.broker.room().forget(*this);  // Others go first.
        return false;
    }
    if (appends && !context_.broker.room().enter(*this)) return false;
    if (appends) produce_window_.add(frame.size(), now_ms);
    appends_ = appends;
    last_api_key_ = RequestMemory::api_key_of(frame);
    return true;
}

void KafkaService::Handler::on_frame(Bytes frame, net::ReplySlot slot) {
    if (sasl_.takes_bare_frames()) return take_bare_frame(frame, std::move(slot));
    const Result<RequestFrame> request = parse_request_frame(frame);
    Call call{.slot = std::move(slot)};
    if (!request) {
        refuse(request.error().message);
        return call.slot.close();
    }
    call.version = request->version;
    call.correlation_id = request->correlation_id;
    if (request->support != Support::kSupported) return on_unsupported(*request, std::move(call));
    if (!may_ask(request->key())) {
        service_.tell_refused(peer_,
                              "the client sent a request before it authenticated (client_login)");
        return call.slot.close();
    }
    if (caller_ != nullptr && !Sasl::is_open_to_strangers(request->key())) {
        if (!identify() ||
            !throttle_->charge_request(caller_->name(), request->key(), frame.size()))
            return call.slot.close();
        if (!context_.guard->book()->limits.empty()) call.throttle = throttle_;
    }
    call.asker = Asker(caller_);
    ++service_.counters_.requests[static_cast<std::size_t>(request->api_key)];
    if (gone_ && only_reads(request->key())) return call.slot.skip();
    if (request->key() == ApiKey::kMetadata) resends_.asks_for_leaders(context_.loop.now_ms());
    const Status status = dispatch(*request, call);
    if (ended_) hurry();
    if (status) return;
    refuse(status.error().message);
    call.slot.close();
}

void KafkaService::Handler::remember(Waiting waiting) {
    std::erase_if(members_,
                  [](const Waiting& old) { return old.join.expired() && old.sync.expired(); });
    members_.push_back(std::move(waiting));
}

// Other members may take minutes; the client finds a server that does not end.
void KafkaService::Handler::answer_members_now() {
    for (const Waiting& waiting : std::exchange(members_, {})) {
        if (const SharedCall join = waiting.join.lock(); join && join->slot)
            join->answer(JoinGroupResponse{.error = ErrorCode::kCoordinatorNotAvailable});
        if (const SharedCall sync = waiting.sync.lock(); sync && sync->slot)
            sync->answer(SyncGroupResponse{.error = ErrorCode::kCoordinatorNotAvailable});
    }
}

// --- who he is ---

void KafkaService::tell_refused(const std::string& peer, const std::string& why) {
    ++counters_.refused_logins;
    const std::string host = peer.substr(0, peer.rfind(':'));
    if (told_.is_due(host + why, parts_.loop.now_ms()))
        log(LogLevel::kWarn, fmt::format("kafka: rejected a connection from {}: {}", host, why));
}

bool KafkaService::Handler::may_ask(ApiKey key) const {
    return !is_stranger() || Sasl::is_open_to_strangers(key);
}

// SASL takes precedence over a certificate, which may identify only the host.
bool KafkaService::Handler::identify() {
    if (caller_ == nullptr || is_named_by_sasl_) return true;
    if (!sasl_.has_logged_in())
        return !is_certified() ||
               caller_->identify_by_certificate([this] { return certified_name(); });
    is_named_by_sasl_ = true;
    caller_->set_name(sasl_.user());
    return true;
}

Status KafkaService::Handler::begin_login(const RequestFrame& frame, Call& call) {
    const auto request = decode_request<SaslHandshakeRequest>(frame);
    if (!request) return request.error();
    Admission admission = service_.admission_;
    admission.guard = context_.guard;
    admission.takes_passwords = is_encrypted();
    call.answer(sasl_.begin(admission, service_.parts_.random, frame.version, request->mechanism));
    return {};
}

Status KafkaService::Handler::go_on_with_login(const RequestFrame& frame, Call& call) {
    const auto request = decode_request<SaslAuthenticateRequest>(frame);
    if (!request) return request.error();
    const Sasl::Step step = sasl_.step(request->auth_bytes);
    SaslAuthenticateResponse response{.error = step.error};
    if (step.error == ErrorCode::kNone) {
        response.auth_bytes = as_bytes(step.text);
        if (sasl_.has_logged_in()) ++service_.counters_.logins;
        call.answer(response);
        return {};
    }
    response.error_message = step.text;
    if (step.error != ErrorCode::kSaslAuthenticationFailed) {
        call.answer(response);
        return {};
    }
    refuse_login(step.text, encode_response(call.version, call.correlation_id, response),
                 std::move(call.slot));
    return {};
}

// As clients did it before Kafka 1.0: a wrong password shows in the end of the connection.
void KafkaService::Handler::take_bare_frame(Bytes frame, net::ReplySlot slot) {
    const Sasl::Step step = sasl_.step(frame);
    if (step.error != ErrorCode::kNone) return refuse_login(step.text, {}, std::move(slot));
    if (sasl_.has_logged_in()) ++service_.counters_.logins;
    std::string answer(sizeof(std::int32_t), '\0');
    answer += step.text;
    finish_frame(answer);
    slot.send(std::move(answer));
}

void KafkaService::Handler::refuse_login(const std::string& why, std::string answer,
                                         net::ReplySlot slot) {
    const std::string& user = sasl_.user();
    service_.tell_refused(peer_, (user.empty() ? "" : "user '" + user + "': ") + why);
    const auto shared = std::make_shared<net::ReplySlot>(std::move(slot));
    context_.loop.after_ms(
        kRefusedLoginMs, [shared, answer = std::move(answer)] { shared->close({.head = answer}); });
}

void KafkaService::Handler::on_unsupported(const RequestFrame& frame, Call call) {
    ++service_.counters_.unsupported;
    if (frame.support == Support::kUnsupportedVersion && frame.key() == ApiKey::kApiVersions)
        return answer_unsupported_api_versions(std::move(call));
    log(LogLevel::kWarn,
        fmt::format("kafka: closed the connection from {}: API key {} version {} is not supported",
                    peer_, frame.api_key, frame.version));
    call.slot.close();
}

void KafkaService::Handler::refuse(const std::string& what) {
    ++service_.counters_.malformed;
    log(LogLevel::kWarn,
        fmt::format("kafka: closed the connection from {} after an invalid request: {}", peer_,
                    what));
}

template <class Request>
Status KafkaService::Handler::decode_and_handle(const RequestFrame& frame, Call& call) {
    Request request;
    WALRUS_RETURN_IF_ERROR(
        decode_request_into(frame, context_.options.max_request_elements, request));
    if constexpr (std::is_same_v<Request, JoinGroupRequest>) {
        const Client client{frame.client_id.value_or(""), host_of(peer_)};
        const SharedCall shared = share(std::move(call));
        remember({shared, {}});
        handle(context_, client, std::move(request), shared);
    } else if constexpr (std::is_same_v<Request, SyncGroupRequest>) {
        const SharedCall shared = share(std::move(call));
        remember({{}, shared});
        handle(context_, std::move(request), shared);
    } else if constexpr (std::is_same_v<Request, ConsumerGroupHeartbeatRequest>) {
        handle(context_, {frame.client_id.value_or(""), host_of(peer_)}, std::move(request),
               std::move(call));
    } else if constexpr (std::is_same_v<Request, EndTxnRequest>) {
        service_.end_txn_guard_->handle_request(
            context_, std::move(request), std::move(call), number_,
            [this, alive = std::weak_ptr(alive_)] { return alive.expired() || ended_; });
    } else if (needs_all_topics(request, call) && is_behind(context_)) {
        when_caught_up(context_,
                       [context = context_, kept = std::make_shared<Request>(std::move(request)),
                        shared = share(std::move(call))] {
                           handle(context, std::move(*kept), std::move(*shared));
                       });
    } else {
        handle(context_, std::move(request), std::move(call));
    }
    return {};
}

Status KafkaService::Handler::dispatch(const RequestFrame& frame, Call& call) {
    return with_types(frame.key(), [&]<class Request, class>() -> Status {
        if constexpr (Request::kKey == ApiKey::kProduce)
            return service_.produces_->handle(frame, call, resends_);
        else if constexpr (Request::kKey == ApiKey::kFetch)
            return service_.fetches_->handle(frame, call, &fetch_session_);
        else if constexpr (Request::kKey == ApiKey::kSaslHandshake)
            return begin_login(frame, call);
        else if constexpr (Request::kKey == ApiKey::kSaslAuthenticate)
            return go_on_with_login(frame, call);
        else
            return decode_and_handle<Request>(frame, call);
    });
}

}  // namespace walrus::node::kafka
