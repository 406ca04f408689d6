#include "compare/cpu/broker_connection.h"

#include <fmt/format.h>

#include <cstdlib>

#include "walrus/base/big_endian.h"

namespace walrus::cpu_load {
namespace {

client::TcpStream connect_to_broker(const LoadOptions& options) {
    std::optional<net::TlsFiles> tls;
    if (!options.ca_file.empty()) tls = net::TlsFiles{.authority = options.ca_file};
    return value_or_fail(client::TcpStream::connect({"127.0.0.1", options.port}, kTimeoutMs, tls));
}

}  // namespace

void fail(std::string_view message) {
    fmt::print(stderr, "walrus-cpu-load: {}\n", message);
    std::_Exit(1);
}

void expect_success(kafka::ErrorCode error, kafka::ApiKey request) {
    if (error == kafka::ErrorCode::kNone) return;
    fail(fmt::format("{} failed with {}", kafka::api_of(request).name, kafka::error_name(error)));
}

BrokerConnection::BrokerConnection(const LoadOptions& options)
    : stream_(connect_to_broker(options)) {}

void BrokerConnection::send_frame() {
    kafka::finish_frame(sent_);
    const Status sent =
        stream_.send_all(as_bytes(sent_), client::TcpStream::deadline_ns(kTimeoutMs));
    if (!sent) fail(sent.error().message);
}

Bytes BrokerConnection::receive_frame() {
    return receive_exactly(load_be<std::uint32_t>(receive_exactly(sizeof(std::uint32_t)).data()));
}

Bytes BrokerConnection::receive_exactly(std::size_t size_bytes) {
    if (received_.size() < size_bytes) received_.resize(size_bytes);
    const std::uint64_t deadline_ns = client::TcpStream::deadline_ns(kTimeoutMs);
    for (MutableBytes space(received_.data(), size_bytes); !space.empty();) {
        const std::size_t bytes = value_or_fail(stream_.receive(space, deadline_ns));
        if (bytes == 0) fail("the broker closed the connection");
        space = space.subspan(bytes);
    }
    return {received_.data(), size_bytes};
}

}  // namespace walrus::cpu_load
