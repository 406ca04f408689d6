// HttpDoor: cpp-httplib's server, with TLS and without on one port, and with certificates that can
// be changed while it runs.  The library's own TLS server offers neither.
#pragma once

#include <httplib.h>

#include <memory>
#include <mutex>
#include <string>

#include "walrus/net/tls_context.h"

namespace walrus::node {

class HttpDoor final : public httplib::Server {
public:
    // For the connections to come; null: TLS is refused.  From any thread.
    void set_tls(std::shared_ptr<const net::TlsContext> tls);

    static bool has_tls(const httplib::Request& request);
    // The subject of the client's certificate; "": it has shown none.
    static std::string certified_name(const httplib::Request& request);

private:
    bool process_and_close_socket(socket_t socket) override;

    std::mutex mutex_;
    std::shared_ptr<const net::TlsContext> tls_;
};

}  // namespace walrus::node
