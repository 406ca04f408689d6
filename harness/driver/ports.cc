#include "harness/driver/ports.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <utility>

namespace walrus::harness {
namespace {

constexpr const char* kOutgoing = "/proc/sys/net/ipv4/ip_local_port_range";
constexpr std::uint16_t kLeast = 10'000;
constexpr std::uint16_t kUsualOutgoing = 32'768;
constexpr std::uint32_t kAttempts = 2'000;

sockaddr_in address_of(const std::string& host, std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    ::inet_pton(AF_INET, host.c_str(), &address.sin_addr);
    address.sin_port = htons(port);
    return address;
}

// On every address of this machine.
bool is_free(std::uint16_t port) {
    const FileDescriptor socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in address = address_of("0.0.0.0", port);
    return socket.valid() &&
           ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

}  // namespace

PortPicker::PortPicker(Random& random) : first_(kLeast), end_(kUsualOutgoing) {
    const std::string range = read_whole_file(kOutgoing).value_or("");
    const int begin = std::atoi(range.c_str());
    if (begin > kLeast + 1'000 && begin <= 65'535) end_ = static_cast<std::uint16_t>(begin);
    // Runs beside each other begin in different places.
    last_ = static_cast<std::uint16_t>(first_ + random.below(std::uint64_t{end_} - first_));
}

Result<std::uint16_t> PortPicker::next() {
    for (std::uint32_t attempt = 0; attempt < kAttempts; ++attempt) {
        last_ = static_cast<std::uint16_t>(last_ + 1 < end_ ? last_ + 1 : first_);
        if (is_free(last_) && reserve(last_)) return last_;
    }
    return Error{Errc::kIo, fmt::format("no free port among {} from {} on", kAttempts, last_)};
}

// An abstract socket is known to the whole machine and gone with its process, however that ends.
bool PortPicker::reserve(std::uint16_t port) {
    FileDescriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const std::string name = fmt::format("walrus-harness-port-{}", port);
    std::ranges::copy(name, address.sun_path + 1);  // It begins with a zero.
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
    if (!socket.valid() ||
        ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0) {
        return false;
    }
    reservations_.push_back(std::move(socket));
    return true;
}

bool accepts_connections(const std::string& host, std::uint16_t port) {
    const FileDescriptor socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in address = address_of(host, port);
    return socket.valid() && ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address),
                                       sizeof address) == 0;
}

std::string address_text(const std::string& host, std::uint16_t port) {
    return fmt::format("{}:{}", host, port);
}

}  // namespace walrus::harness
