// Frames and parses any bytes as the requests of one admin connection.
//
// The end of a request must not depend on how its bytes arrive, and no part of a request may reach
// the head of the response.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/node/admin/admin_audit.h"
#include "walrus/node/admin/admin_gate.h"
#include "walrus/node/admin/http_framer.h"
#include "walrus/node/admin/http_router.h"

namespace walrus::node {
namespace {

void require(bool holds) {
    if (!holds) std::abort();
}

std::optional<std::size_t> scan_in_steps(std::string_view input, std::size_t step) {
    HttpFramer framer;
    for (std::size_t size = 0; size < input.size();) {
        size = std::min(input.size(), size + step);
        if (const auto end = framer.scan(input.substr(0, size))) return end;
    }
    return std::nullopt;
}

// Without a token, a secured broker must admit nothing but its health checks.
void check_admission(const HttpRequest& request) {
    AdminGate gate;
    gate.set_access({.knows_clients = true}, {});
    require(gate.check(request).error_status != 0 || is_health_check(request.path));
    gate.set_access({}, {});
    gate.check(request);
}

void handle(HttpRequest request) {
    require(request.body.size() <= HttpFramer::kMaxBodyBytes);
    HttpResponse response;
    if (request.error_status == 0) {
        request.peer_address = "127.0.0.1";
        check_admission(request);
        HttpRouter router;
        router.post("/v1/topics/*/*", [](const HttpRequest& routed, HttpResponse&) {
            require(routed.wildcards.size() == 2);
        });
        router.dispatch(request, response);
        change_event(request, response.status);
    }
    response.set_content(request.path, "text/plain");
    const std::string encoded = encode_http_response(request, response, 0);
    require(encoded.starts_with("HTTP/1.1 200 OK\r\n") && encoded.find("\r\n\r\n") < 512);
}

// The first byte is the size of the pieces in which the rest arrives.
void run(std::string_view input) {
    if (input.empty()) return;
    const std::size_t step = 1U + static_cast<unsigned char>(input.front());
    input.remove_prefix(1);
    while (!input.empty()) {
        HttpFramer framer;
        const std::optional<std::size_t> size = framer.scan(input);
        require(size == scan_in_steps(input, step));
        if (!size) return;
        require(*size > 0 && *size <= input.size());
        handle(parse_http_request(input.substr(0, *size)));
        if (!framer.allows_keep_alive()) return;
        input.remove_prefix(*size);
    }
}

}  // namespace
}  // namespace walrus::node

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    walrus::node::run({reinterpret_cast<const char*>(data), size});
    return 0;
}
