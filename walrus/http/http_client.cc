#include "walrus/http/http_client.h"

#include <curl/curl.h>
#include <fmt/format.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <memory>
#include <utility>

#include "walrus/http/url.h"

namespace walrus::http {
namespace {

// A transfer fails if it is slower than kSlowBytesPerS for kSlowS seconds.
constexpr long kSlowBytesPerS = 1'024;
constexpr long kSlowS = 15;
constexpr long kLocalTimeoutMs = 2'000;
constexpr long kTransferBufferBytes = 256 << 10;
// The response to a request with buffers may be an error document.
constexpr std::uint64_t kErrorDocumentBytes = 64 << 10;

constexpr long kPartialContent = 206;

struct Transfer {
    CURL* handle = nullptr;
    const HttpRequest& request;
    const TlsSetup& tls_setup;
    const std::atomic<bool>& is_cancelled;
    std::span<const MutableBytes> buffers = {};  // The first is filled up to `filled_bytes`.
    std::size_t filled_bytes = 0;
    HttpResponse response = {};
    std::uint64_t limit_bytes = 0;
    curl_off_t body_bytes = 0;  // Sent and received so far.
    Status tls_status = {};
};

using StringList = std::unique_ptr<curl_slist, void (*)(curl_slist*)>;

// Returns false if the buffers are too small.
bool fill_buffers(Transfer& transfer, Bytes bytes) {
    transfer.response.buffered_bytes += bytes.size();
    while (!bytes.empty() && !transfer.buffers.empty()) {
        const MutableBytes space = transfer.buffers.front().subspan(transfer.filled_bytes);
        const std::size_t count = std::min(space.size(), bytes.size());
        std::copy_n(bytes.data(), count, space.data());
        bytes = bytes.subspan(count);
        transfer.filled_bytes = count == space.size() ? 0 : transfer.filled_bytes + count;
        if (count == space.size()) transfer.buffers = transfer.buffers.subspan(1);
    }
    return bytes.empty();
}

std::size_t on_body(char* data, std::size_t /*one*/, std::size_t size, void* context) {
    Transfer& transfer = *static_cast<Transfer*>(context);
    curl_easy_getinfo(transfer.handle, CURLINFO_RESPONSE_CODE, &transfer.response.status);
    if (transfer.response.status == kPartialContent)
        return fill_buffers(transfer, as_bytes(std::string_view(data, size))) ? size : 0;
    if (transfer.response.body.size() + size > transfer.limit_bytes) return 0;
    transfer.response.body.append(data, size);
    return size;
}

std::size_t on_header(char* data, std::size_t /*one*/, std::size_t size, void* context) {
    const std::string_view line(data, size);
    const std::size_t colon = line.find(':');
    if (colon == std::string_view::npos) return size;
    std::string name(line.substr(0, colon));
    for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    std::string_view value = line.substr(0, line.find_last_not_of(" \r\n") + 1).substr(colon + 1);
    value.remove_prefix(std::min(value.size(), value.find_first_not_of(' ')));
    static_cast<Transfer*>(context)->response.headers[name] = value;
    return size;
}

int on_progress(void* context, curl_off_t, curl_off_t received, curl_off_t, curl_off_t sent) {
    Transfer& transfer = *static_cast<Transfer*>(context);
    if (transfer.request.has_idle_timeout && transfer.body_bytes != received + sent) {
        transfer.body_bytes = received + sent;
        curl_off_t elapsed_us = 0;
        curl_easy_getinfo(transfer.handle, CURLINFO_TOTAL_TIME_T, &elapsed_us);
        curl_easy_setopt(transfer.handle, CURLOPT_TIMEOUT_MS,
                         static_cast<long>(elapsed_us / 1'000 + transfer.request.timeout_ms));
    }
    return transfer.is_cancelled ? 1 : 0;
}

// Makes OpenSSL verify the server during the handshake, and applies the caller's changes.
Status set_up_tls(SSL_CTX* context, const std::string& url, const TlsSetup& tls_setup) {
    const std::string host = parse_web_address(url).value_or(WebAddress()).host;
    X509_VERIFY_PARAM* const expected = SSL_CTX_get0_param(context);
    X509_VERIFY_PARAM_set_hostflags(expected, X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT);
    if (host.empty() || (X509_VERIFY_PARAM_set1_ip_asc(expected, host.c_str()) != 1 &&
                         X509_VERIFY_PARAM_set1_host(expected, host.c_str(), 0) != 1))
        return Error{Errc::kInvalidArgument, fmt::format("cannot use HTTPS with the URL {}", url)};
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    const X509_STORE* const store = SSL_CTX_get_cert_store(context);
    WALRUS_RETURN_IF_ERROR(tls_setup(context));
    if (SSL_CTX_get_cert_store(context) == store) SSL_CTX_set_default_verify_paths(context);
    return {};
}

CURLcode on_tls_context(CURL* /*handle*/, void* tls_context, void* context) {
    Transfer& transfer = *static_cast<Transfer*>(context);
    transfer.tls_status =
        set_up_tls(static_cast<SSL_CTX*>(tls_context), transfer.request.url, transfer.tls_setup);
    return transfer.tls_status ? CURLE_OK : CURLE_SSL_CERTPROBLEM;
}

// Replaces libcurl's verification with that of set_up_tls().  Before version 8.3, libcurl would
// add its own CAs after the callback.  Fails unless libcurl was built with OpenSSL.
CURLcode use_tls_setup(Transfer& transfer) {
    curl_easy_setopt(transfer.handle, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(transfer.handle, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(transfer.handle, CURLOPT_CAINFO, nullptr);
    curl_easy_setopt(transfer.handle, CURLOPT_CAPATH, nullptr);
    curl_easy_setopt(transfer.handle, CURLOPT_SSL_CTX_DATA, &transfer);
    return curl_easy_setopt(transfer.handle, CURLOPT_SSL_CTX_FUNCTION, on_tls_context);
}

// Returns the value of CURLOPT_CONNECT_TO that sends any host to `ip_address`, if there is one.
StringList route_to(const std::string& ip_address) {
    if (ip_address.empty()) return {nullptr, curl_slist_free_all};
    const bool is_ipv6 = ip_address.find(':') != std::string::npos;
    const std::string route = is_ipv6 ? "::[" + ip_address + "]:" : "::" + ip_address + ":";
    return {curl_slist_append(nullptr, route.c_str()), curl_slist_free_all};
}

HttpFailure failure_of(CURL* handle, CURLcode code) {
    long request_bytes = 0;
    curl_easy_getinfo(handle, CURLINFO_REQUEST_SIZE, &request_bytes);
    switch (code) {
        case CURLE_COULDNT_RESOLVE_HOST:
        case CURLE_COULDNT_CONNECT: return HttpFailure::kConnect;
        case CURLE_OPERATION_TIMEDOUT:
            return request_bytes == 0 ? HttpFailure::kConnect : HttpFailure::kResponse;
        case CURLE_SSL_CONNECT_ERROR: return HttpFailure::kHandshake;
        case CURLE_PEER_FAILED_VERIFICATION: return HttpFailure::kCertificate;
        case CURLE_SEND_ERROR:
        case CURLE_RECV_ERROR:
        case CURLE_GOT_NOTHING:
        case CURLE_PARTIAL_FILE:
        case CURLE_WEIRD_SERVER_REPLY:
        case CURLE_UNSUPPORTED_PROTOCOL: return HttpFailure::kResponse;
        default: return HttpFailure::kOther;
    }
}

Error transfer_error(CURLcode code, const char* details, const std::string& ca_setting = {}) {
    const std::string message = *details != '\0' ? details : curl_easy_strerror(code);
    switch (code) {
        case CURLE_ABORTED_BY_CALLBACK: return {Errc::kClosed, "the broker is shutting down"};
        case CURLE_OPERATION_TIMEDOUT: return {Errc::kTimeout, message};
        case CURLE_WRITE_ERROR: return {Errc::kIo, "the response is too large"};
        case CURLE_PEER_FAILED_VERIFICATION:
        case CURLE_SSL_CACERT_BADFILE:
            if (ca_setting.empty()) return {Errc::kInvalidArgument, message};
            return {Errc::kInvalidArgument,
                    message + "; set " + ca_setting + " to the server's certificate authority"};
        default: return {Errc::kIo, message};
    }
}

}  // namespace

HttpClient::HttpClient(std::string ca_file, std::string ca_setting)
    : ca_file_(std::move(ca_file)), ca_setting_(std::move(ca_setting)) {
    static const CURLcode kInitialized = curl_global_init(CURL_GLOBAL_DEFAULT);
    WALRUS_ASSERT(kInitialized == CURLE_OK);
}

HttpClient::HttpClient(TlsSetup tls_setup) : HttpClient("", "") {
    tls_setup_ = std::move(tls_setup);
}

HttpClient::~HttpClient() {
    for (void* const handle : idle_handles_) curl_easy_cleanup(handle);
}

void* HttpClient::take_handle() {
    const MutexLock lock(mutex_);
    if (idle_handles_.empty()) return curl_easy_init();
    void* const handle = idle_handles_.back();
    idle_handles_.pop_back();
    return handle;
}

void HttpClient::configure(void* handle, const HttpRequest& request) {
    curl_easy_setopt(handle, CURLOPT_URL, request.url.c_str());
    curl_easy_setopt(handle, CURLOPT_CUSTOMREQUEST, request.method.c_str());
    curl_easy_setopt(handle, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(handle, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
    curl_easy_setopt(handle, CURLOPT_USERAGENT, "walrusd");
    curl_easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(handle, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(handle, CURLOPT_BUFFERSIZE, kTransferBufferBytes);
    curl_easy_setopt(handle, CURLOPT_UPLOAD_BUFFERSIZE, kTransferBufferBytes);
    curl_easy_setopt(handle, CURLOPT_CONNECTTIMEOUT_MS, long{request.connect_timeout_ms});
    curl_easy_setopt(handle, CURLOPT_TIMEOUT_MS,
                     request.is_local ? kLocalTimeoutMs : long{request.timeout_ms});
    curl_easy_setopt(handle, CURLOPT_LOW_SPEED_LIMIT,
                     request.has_idle_timeout ? 0L : kSlowBytesPerS);
    curl_easy_setopt(handle, CURLOPT_LOW_SPEED_TIME, request.has_idle_timeout ? 0L : kSlowS);
    curl_easy_setopt(handle, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(handle, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, on_progress);
    if (request.is_local || request.avoids_proxy) curl_easy_setopt(handle, CURLOPT_NOPROXY, "*");
    if (!ca_file_.empty()) curl_easy_setopt(handle, CURLOPT_CAINFO, ca_file_.c_str());
    if (request.method != "PUT" && request.method != "POST") return;
    curl_easy_setopt(handle, CURLOPT_POSTFIELDSIZE_LARGE,
                     static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(handle, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
}

Result<HttpResponse> HttpClient::send(const HttpRequest& request, HttpFailure* failure) {
    if (failure != nullptr) *failure = HttpFailure::kOther;
    if (is_cancelled_) return transfer_error(CURLE_ABORTED_BY_CALLBACK, "");
    void* const handle = take_handle();
    if (handle == nullptr) return transfer_error(CURLE_OUT_OF_MEMORY, "");
    configure(handle, request);
    // An empty Expect header saves a round trip before each upload.
    const StringList headers(curl_slist_append(nullptr, "Expect:"), curl_slist_free_all);
    for (const auto& [name, value] : request.headers)
        curl_slist_append(headers.get(), std::string(name).append(": ").append(value).c_str());
    const StringList route = route_to(request.ip_address);
    Transfer transfer{
        .handle = handle,
        .request = request,
        .tls_setup = tls_setup_,
        .is_cancelled = is_cancelled_,
        .buffers = request.buffers,
        .limit_bytes = request.buffers.empty() ? request.limit_bytes : kErrorDocumentBytes};
    std::array<char, CURL_ERROR_SIZE> details = {};
    curl_easy_setopt(handle, CURLOPT_HTTPHEADER, headers.get());
    curl_easy_setopt(handle, CURLOPT_CONNECT_TO, route.get());
    curl_easy_setopt(handle, CURLOPT_XFERINFODATA, &transfer);
    curl_easy_setopt(handle, CURLOPT_WRITEDATA, &transfer);
    curl_easy_setopt(handle, CURLOPT_HEADERDATA, &transfer);
    curl_easy_setopt(handle, CURLOPT_ERRORBUFFER, details.data());
    const bool sets_up_tls = tls_setup_ && !request.url.starts_with("http://");
    CURLcode code = sets_up_tls ? use_tls_setup(transfer) : CURLE_OK;
    if (code == CURLE_OK) code = curl_easy_perform(handle);
    if (failure != nullptr) *failure = failure_of(handle, code);
    curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &transfer.response.status);
    curl_easy_reset(handle);
    {
        const MutexLock lock(mutex_);
        idle_handles_.push_back(handle);
    }
    WALRUS_RETURN_IF_ERROR(transfer.tls_status);
    if (code != CURLE_OK) return transfer_error(code, details.data(), ca_setting_);
    return std::move(transfer.response);
}

bool HttpClient::pause(std::uint64_t duration_ms) {
    MutexLock lock(mutex_);
    if (!is_cancelled_) cancelled_.wait_for(lock, duration_ms);
    return !is_cancelled_;
}

void HttpClient::cancel() {
    const MutexLock lock(mutex_);
    is_cancelled_ = true;
    cancelled_.notify_all();
}

}  // namespace walrus::http
