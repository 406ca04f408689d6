// HttpClient: blocking HTTP requests through libcurl, with reused connections and deadlines.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/mutex.h"
#include "walrus/base/result.h"

struct ssl_ctx_st;  // OpenSSL's SSL_CTX.

namespace walrus::http {

using Fields = std::map<std::string, std::string>;  // Header names are in lower case.

struct HttpRequest {
    std::string method = "GET";
    std::string url = {};
    Fields headers = {};
    std::string_view body = {};
    // If there are any, they take the body of a response with status 206, which must fit.
    std::span<const MutableBytes> buffers = {};
    std::uint64_t limit_bytes = 1 << 30;  // Without buffers, a larger response is given up.
    std::uint32_t timeout_ms = 600'000;
    std::uint32_t connect_timeout_ms = 5'000;
    // If true, `timeout_ms` starts again whenever a part of a body is transferred, and a low
    // transfer rate is not an error.
    bool has_idle_timeout = false;
    // The server is a credential service beside this host.  It gets little time, and no proxy.
    bool is_local = false;
    bool avoids_proxy = false;
    std::string ip_address = {};  // If it is set, the URL's host name is not resolved.
};

struct HttpResponse {
    long status = 0;
    Fields headers = {};
    std::string body = {};
    std::uint64_t buffered_bytes = 0;  // So much has gone to the request's buffers.

    bool is_success() const { return status >= 200 && status < 300; }
};

// The stage at which a request failed.
enum class HttpFailure : std::uint8_t {
    kConnect,
    kHandshake,
    kCertificate,  // The server's certificate is not trusted, or does not match the host.
    kResponse,
    kOther,
};

// Changes the TLS context of each new connection, which by default verifies the server's
// certificate and host name.  The system's CAs are trusted unless it replaces the context's store.
using TlsSetup = std::function<Status(ssl_ctx_st*)>;

// Thread-safe.  It follows no redirects, because they would carry the credentials elsewhere.
class HttpClient {
public:
    // An empty `ca_file` selects the system's certificate authorities.  Errors call that file by
    // the name `ca_setting`.
    HttpClient(std::string ca_file, std::string ca_setting);
    explicit HttpClient(TlsSetup tls_setup);
    ~HttpClient();
    HttpClient(const HttpClient&) = delete;
    HttpClient& operator=(const HttpClient&) = delete;

    // Returns the response, whatever its status.  kTimeout, kIo: another attempt may succeed.
    // kInvalidArgument: the TLS settings do not fit the server.  kClosed: cancel() was called.
    // Errors of the TlsSetup are returned unchanged.  After an error, `*failure` has its stage.
    Result<HttpResponse> send(const HttpRequest& request, HttpFailure* failure = nullptr);
    // Waits before another attempt.  Returns false, and returns early, after cancel().
    bool pause(std::uint64_t duration_ms);
    void cancel();

private:
    void* take_handle();
    void configure(void* handle, const HttpRequest& request);

    const std::string ca_file_;
    const std::string ca_setting_;
    TlsSetup tls_setup_;
    std::atomic<bool> is_cancelled_ = false;
    Mutex mutex_;
    CondVar cancelled_;
    std::vector<void*> idle_handles_;  // Each keeps its connection.
};

}  // namespace walrus::http
