#include "walrus/oauth/key_fetcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/bytes.h"
#include "walrus/base/crc32c.h"
#include "walrus/base/log.h"
#include "walrus/base/printable.h"
#include "walrus/base/thread_name.h"
#include "walrus/env/whole_file.h"
#include "walrus/http/url.h"
#include "walrus/oauth/json.h"

namespace walrus::oauth {
namespace {

constexpr std::uint64_t kMaxDocumentBytes = 1 << 20;
constexpr std::uint32_t kFetchTimeoutMs = 5'000;
// Clients with unknown keys cause at most one fetch in this time.
constexpr std::uint64_t kRequestedFetchIntervalMs = 1'000;
// Unchanged keys are saved again after this time, so that their age stays about right.
constexpr std::uint64_t kSaveIntervalMs = 600'000;
constexpr const char* kCaSetting = "sasl_oauthbearer_jwks_endpoint_ca";

Error fetch_error(const std::string& url, const std::string& cause) {
    return {Errc::kIo, printable(fmt::format("{}: {}", url, cause))};
}

Result<std::string> download(const std::string& url, const KeySource& source,
                             http::HttpClient& client, env::Env& disk) {
    http::HttpRequest request{
        .url = url,
        .headers = {{"accept", "application/json, application/jwk-set+json"}},
        .limit_bytes = kMaxDocumentBytes,
        .timeout_ms = kFetchTimeoutMs,
        .avoids_proxy = http::parse_web_address(url).value_or(http::WebAddress()).is_loopback};
    if (!source.token_file.empty()) {
        const auto token = env::read_whole(disk, source.token_file, kMaxDocumentBytes);
        if (!token)
            return fetch_error("sasl_oauthbearer_jwks_endpoint_token_file", token.error().message);
        request.headers["authorization"] =
            "Bearer " + token->substr(0, token->find_first_of(" \r\n"));
    }
    Result<http::HttpResponse> response = client.send(request);
    if (!response) return fetch_error(url, response.error().message);
    if (!response->is_success())
        return fetch_error(url,
                           fmt::format("the server responded with status {}", response->status));
    return std::move(response->body);
}

Result<std::string> discover_jwks_url(const KeySource& source, http::HttpClient& client,
                                      env::Env& disk) {
    const std::string url = source.issuer.substr(0, source.issuer.find_last_not_of('/') + 1) +
                            "/.well-known/openid-configuration";
    const Result<std::string> text = download(url, source, client, disk);
    if (!text) return text.error();
    const Json document = parse_object(*text).value_or(Json::object());
    if (text_member(document, "issuer") != source.issuer)
        return fetch_error(
            url, fmt::format("its issuer is {}, but sasl_oauthbearer_expected_issuer has {}",
                             shown(member(document, "issuer")), shown(source.issuer)));
    std::string jwks_url = text_member(document, "jwks_uri");
    // A remote provider must not direct the broker to a service on the broker's own host.
    const auto address = http::parse_web_address(jwks_url);
    const bool is_local_issuer =
        http::parse_web_address(source.issuer).value_or(http::WebAddress()).is_loopback;
    if (!address || (address->is_loopback ? !is_local_issuer : !address->has_tls))
        return fetch_error(url, fmt::format("its jwks_uri is {}, and must be a remote https URL",
                                            shown(member(document, "jwks_uri"))));
    return jwks_url;
}

struct FetchedKeys {
    std::string document;
    KeySet keys;
};

Result<FetchedKeys> fetch(const KeySource& source, http::HttpClient& client, env::Env& disk) {
    const Result<std::string> url =
        source.jwks_url.empty() ? discover_jwks_url(source, client, disk) : source.jwks_url;
    if (!url) return url.error();
    const std::string path = path_of_file_url(*url);
    Result<std::string> document = path.empty() ? download(*url, source, client, disk)
                                                : env::read_whole(disk, path, kMaxDocumentBytes);
    if (!document) return document.error();
    Result<KeySet> keys = KeySet::parse(*document);
    if (!keys) return fetch_error(*url, keys.error().message);
    return FetchedKeys{*std::move(document), *std::move(keys)};
}

std::string saved_file_name(const KeySource& source) {
    return fmt::format("oauth-keys-{:08x}.json", crc32c(as_bytes(source.name())));
}

}  // namespace

bool is_protected_url(const std::string& url) {
    const auto address = http::parse_web_address(url);
    return address && (address->has_tls || address->is_loopback);
}

std::string path_of_file_url(const std::string& url) {
    if (url.starts_with("file:///")) return http::uri_decode(url.substr(7));
    if (url.starts_with("file:/") && !url.starts_with("file://"))
        return http::uri_decode(url.substr(5));
    return {};
}

Result<KeySet> fetch_keys(const KeySource& source, env::Env& disk) {
    http::HttpClient client(source.ca_file, kCaSetting);
    Result<FetchedKeys> fetched = fetch(source, client, disk);
    if (!fetched) return fetched.error();
    return std::move(fetched->keys);
}

KeyFetcher::KeyFetcher(KeySource source, std::string directory, env::Env& disk, Clock& clock,
                       KeyStatus inherited)
    : source_(std::move(source)),
      directory_(path_of_file_url(source_.jwks_url).empty() ? std::move(directory) : ""),
      disk_(disk),
      clock_(clock),
      http_(source_.ca_file, kCaSetting),
      status_(std::move(inherited)) {
    status_.source = source_.name();
    thread_ = std::thread([this] { run(); });
}

KeyFetcher::~KeyFetcher() {
    stop();
    thread_.join();
}

KeyStatus KeyFetcher::status() const {
    const MutexLock lock(mutex_);
    return status_;
}

std::uint64_t KeyFetcher::request_fetch() {
    const MutexLock lock(mutex_);
    requested_ = started_ + 1;
    changed_.notify_one();
    return requested_;
}

bool KeyFetcher::has_fetched(std::uint64_t number) const {
    const MutexLock lock(mutex_);
    return finished_ >= number;
}

void KeyFetcher::stop() {
    const MutexLock lock(mutex_);
    is_stopping_ = true;
    changed_.notify_one();
    http_.cancel();
}

bool KeyFetcher::has_stopped() const {
    const MutexLock lock(mutex_);
    return has_stopped_;
}

void KeyFetcher::run() {
    set_thread_name("oauth-keys");
    std::uint64_t backoff_ms = 0;
    for (std::uint64_t delay_ms = 0; wait_until_due(delay_ms);) {
        backoff_ms = refresh() ? 0
                               : std::min(std::max(2 * backoff_ms, source_.backoff_ms),
                                          source_.max_backoff_ms);
        delay_ms = backoff_ms == 0 ? source_.refresh_ms : backoff_ms;
    }
    const MutexLock lock(mutex_);
    has_stopped_ = true;
}

bool KeyFetcher::wait_until_due(std::uint64_t delay_ms) {
    const std::uint64_t since_ns = clock_.monotonic_ns();
    MutexLock lock(mutex_);
    finished_ = started_;
    while (!is_stopping_) {
        const std::uint64_t due_ms =
            requested_ > started_ ? std::min(delay_ms, kRequestedFetchIntervalMs) : delay_ms;
        const std::uint64_t waited_ms = (clock_.monotonic_ns() - since_ns) / 1'000'000;
        if (waited_ms >= due_ms) break;
        changed_.wait_for(lock, due_ms - waited_ms);
    }
    ++started_;
    return !is_stopping_;
}

bool KeyFetcher::refresh() {
    const KeyStatus before = status();
    Result<FetchedKeys> fetched = fetch(source_, http_, disk_);
    if (!fetched) {
        if (before.keys == nullptr) load_saved_keys();
        const MutexLock lock(mutex_);
        ++status_.failures;
        if (!std::exchange(status_.is_failing, true) && !is_stopping_)
            log(LogLevel::kWarn,
                fmt::format("cannot fetch the keys for OAUTHBEARER: {}; the broker tries again, "
                            "and meanwhile {}",
                            fetched.error().message,
                            status_.keys == nullptr ? "accepts no token" : "uses its last keys"));
        return false;
    }
    const std::string description = fetched->keys.description();
    if (before.keys == nullptr || before.is_failing || before.keys->description() != description)
        log(fetched->keys.size() == 0 ? LogLevel::kWarn : LogLevel::kInfo,
            fmt::format("fetched the keys for OAUTHBEARER from {}: {}", source_.name(),
                        description));
    {
        const MutexLock lock(mutex_);
        status_.keys = std::make_shared<const KeySet>(std::move(fetched->keys));
        status_.fetched_ms = clock_.wall_ms();
        status_.is_failing = false;
    }
    save(fetched->document);
    return true;
}

void KeyFetcher::save(const std::string& document) {
    const std::uint64_t now_ms = clock_.wall_ms();
    if (directory_.empty() || (document == saved_document_ && now_ms < saved_ms_ + kSaveIntervalMs))
        return;
    saved_document_ = document;
    saved_ms_ = now_ms;
    const Json saved = {{"source", source_.name()}, {"fetched_ms", now_ms}, {"jwks", document}};
    const std::string name = saved_file_name(source_);
    const Status status = env::replace_whole(
        disk_, directory_, name, saved.dump(-1, ' ', false, Json::error_handler_t::replace));
    if (status) return;
    // The old file may have a key that the provider has withdrawn.
    static_cast<void>(disk_.remove(env::join_path(directory_, name)));
    log(LogLevel::kWarn, "cannot save the keys for OAUTHBEARER: " + status.error().message);
}

void KeyFetcher::load_saved_keys() {
    if (directory_.empty()) return;
    const auto text = env::read_whole(disk_, env::join_path(directory_, saved_file_name(source_)));
    const Json saved = parse_object(text.value_or("")).value_or(Json::object());
    Result<KeySet> keys = KeySet::parse(text_member(saved, "jwks"));
    const Json& fetched_ms = member(saved, "fetched_ms");
    if (!keys || text_member(saved, "source") != source_.name() || !fetched_ms.is_number_unsigned())
        return;
    const MutexLock lock(mutex_);
    status_.keys = std::make_shared<const KeySet>(*std::move(keys));
    status_.fetched_ms = fetched_ms.get<std::uint64_t>();
}

}  // namespace walrus::oauth
