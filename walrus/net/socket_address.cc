#include "walrus/net/socket_address.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>

namespace walrus::net {

std::string host_to_bind(const std::string& host) {
    if (!host.empty() && host != "::") return host;
    const int probe = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (probe >= 0) {
        ::close(probe);
        return "::";
    }
    // A temporary shortage must not leave the listener without IPv6.
    const bool is_shortage =
        errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM;
    return is_shortage ? "::" : "0.0.0.0";
}

std::string unmapped_address(std::string address) {
    constexpr std::string_view kMappedPrefix = "::ffff:";
    if (address.starts_with(kMappedPrefix) && address.find('.') != std::string::npos)
        address.erase(0, kMappedPrefix.size());
    return address;
}

}  // namespace walrus::net
