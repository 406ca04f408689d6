#include "walrus/http/http_client.h"

#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <memory>
#include <utility>

namespace walrus::http {
namespace {

// A transfer fails if it is slower than kSlowBytesPerS for kSlowS seconds.
constexpr long kSlowBytesPerS = 1'024;
constexpr long kSlowS = 15;
constexpr long kConnectTimeoutMs = 5'000;
constexpr long kLocalTimeoutMs = 2'000;
constexpr long kTransferBufferBytes = 256 << 10;
// The response to a request with buffers may be an error document.
constexpr std::uint64_t kErrorDocumentBytes = 64 << 10;

constexpr long kPartialContent = 206;

struct Transfer {
    CURL* handle = nullptr;
    std::span<const MutableBytes> buffers = {};  // The first is filled up to `filled_bytes`.
    std::size_t filled_bytes = 0;
    HttpResponse response = {};
    std::uint64_t limit_bytes = 0;
};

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

int on_progress(void* is_cancelled, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    return *static_cast<std::atomic<bool>*>(is_cancelled) ? 1 : 0;
}

Error transfer_error(CURLcode code, const char* details, const std::string& ca_setting = {}) {
    const std::string message = *details != '\0' ? details : curl_easy_strerror(code);
    switch (code) {
        case CURLE_ABORTED_BY_CALLBACK: return {Errc::kClosed, "the broker is shutting down"};
        case CURLE_OPERATION_TIMEDOUT: return {Errc::kTimeout, message};
        case CURLE_WRITE_ERROR: return {Errc::kIo, "the response is too large"};
        case CURLE_PEER_FAILED_VERIFICATION:
        case CURLE_SSL_CACERT_BADFILE:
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
    curl_easy_setopt(handle, CURLOPT_CONNECTTIMEOUT_MS, kConnectTimeoutMs);
    curl_easy_setopt(handle, CURLOPT_TIMEOUT_MS,
                     request.is_local ? kLocalTimeoutMs : long{request.timeout_ms});
    curl_easy_setopt(handle, CURLOPT_LOW_SPEED_LIMIT, kSlowBytesPerS);
    curl_easy_setopt(handle, CURLOPT_LOW_SPEED_TIME, kSlowS);
    curl_easy_setopt(handle, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(handle, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(handle, CURLOPT_XFERINFODATA, &is_cancelled_);
    if (request.is_local || request.avoids_proxy) curl_easy_setopt(handle, CURLOPT_NOPROXY, "*");
    if (!ca_file_.empty()) curl_easy_setopt(handle, CURLOPT_CAINFO, ca_file_.c_str());
    if (request.method != "PUT" && request.method != "POST") return;
    curl_easy_setopt(handle, CURLOPT_POSTFIELDSIZE_LARGE,
                     static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(handle, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
}

Result<HttpResponse> HttpClient::send(const HttpRequest& request) {
    if (is_cancelled_) return transfer_error(CURLE_ABORTED_BY_CALLBACK, "");
    void* const handle = take_handle();
    if (handle == nullptr) return transfer_error(CURLE_OUT_OF_MEMORY, "");
    configure(handle, request);
    // An empty Expect header saves a round trip before each upload.
    const std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(
        curl_slist_append(nullptr, "Expect:"), curl_slist_free_all);
    for (const auto& [name, value] : request.headers)
        curl_slist_append(headers.get(), std::string(name).append(": ").append(value).c_str());
    Transfer transfer{
        .handle = handle,
        .buffers = request.buffers,
        .limit_bytes = request.buffers.empty() ? request.limit_bytes : kErrorDocumentBytes};
    std::array<char, CURL_ERROR_SIZE> details = {};
    curl_easy_setopt(handle, CURLOPT_HTTPHEADER, headers.get());
    curl_easy_setopt(handle, CURLOPT_WRITEDATA, &transfer);
    curl_easy_setopt(handle, CURLOPT_HEADERDATA, &transfer);
    curl_easy_setopt(handle, CURLOPT_ERRORBUFFER, details.data());
    const CURLcode code = curl_easy_perform(handle);
    curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &transfer.response.status);
    curl_easy_reset(handle);
    {
        const MutexLock lock(mutex_);
        idle_handles_.push_back(handle);
    }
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
