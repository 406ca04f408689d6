#include "harness/resilience/network/zone_links.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "harness/driver/program.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/network/namespace_network.h"

namespace walrus::harness {
namespace {

// A packet starts with a virtio header, which lets it carry 64 KiB of TCP data unsegmented.
constexpr std::size_t kVirtioHeaderBytes = 10;
constexpr std::size_t kDestinationAt = kVirtioHeaderBytes + 16;
constexpr std::size_t kMaxPacketBytes = kVirtioHeaderBytes + 65'536;
constexpr std::uint64_t kRelayIdleNs = 100'000'000;
constexpr std::uint16_t kRoundTripPort = 9;
constexpr int kRoundTripTimeoutMs = 10'000;

}  // namespace

Result<std::unique_ptr<ZoneLinks>> ZoneLinks::start(Network& network, std::uint32_t zones,
                                                    std::uint64_t round_trip_ns) {
    auto links = std::make_unique<ZoneLinks>();
    links->zones_ = zones;
    links->delay_ns_ = round_trip_ns / 2;
    for (Party node = 0; node < network.nodes(); ++node) {
        WALRUS_RETURN_IF_ERROR(
            network.run_inside(node, [&] { return links->add_device(node, network.nodes()); }));
    }
    links->thread_ =
        std::jthread([self = links.get()](const std::stop_token& stop) { self->relay(stop); });
    return links;
}

Status ZoneLinks::add_device(Party node, std::uint32_t nodes) {
    auto device = open_file("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (!device) return Error{Errc::kUnsupported, device.error().message};
    ifreq request{};
    std::string_view(kDevice).copy(request.ifr_name, IFNAMSIZ - 1);
    request.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR;
    if (::ioctl(device->get(), TUNSETIFF, &request) != 0 ||
        ::ioctl(device->get(), TUNSETOFFLOAD,
                static_cast<unsigned long>(TUN_F_CSUM | TUN_F_TSO4)) != 0) {
        return os_error("create", "a TUN device", errno);
    }
    std::string commands = fmt::format("link set {} mtu 9000 txqueuelen 10000 up\n", kDevice);
    for (Party peer = 0; peer < nodes; ++peer) {
        if (peer == node) continue;
        commands += fmt::format("route add {} dev {} src {}\n", namespace_address(peer), kDevice,
                                namespace_address(node));
    }
    WALRUS_RETURN_IF_ERROR(run_program({"ip", "-batch", "-"}, commands));
    devices_.push_back(std::move(*device));
    nodes_by_address_[namespace_endpoint(node, 0).sin_addr.s_addr] = node;
    return {};
}

void ZoneLinks::relay(const std::stop_token& stop) {
    ::prctl(PR_SET_TIMERSLACK, 1UL);
    std::vector<pollfd> ready;
    ready.reserve(devices_.size());
    for (const FileDescriptor& device : devices_)
        ready.push_back({.fd = device.get(), .events = POLLIN, .revents = 0});
    std::string buffer(kMaxPacketBytes, '\0');
    while (!stop.stop_requested()) {
        const std::uint64_t now_ns = kernel_clock().monotonic_ns();
        if (!queue_.empty() && queue_.front().due_ns <= now_ns) {
            const Packet& due = queue_.front();
            // A packet that the receiver has no room for is lost, as on a real link.
            [[maybe_unused]] const ssize_t written =
                ::write(devices_[due.to].get(), due.bytes.data(), due.bytes.size());
            queue_.pop_front();
            continue;
        }
        const std::uint64_t wait_ns =
            queue_.empty() ? kRelayIdleNs : std::min(kRelayIdleNs, queue_.front().due_ns - now_ns);
        const timespec timeout{.tv_sec = 0, .tv_nsec = static_cast<long>(wait_ns)};
        if (::ppoll(ready.data(), ready.size(), &timeout, nullptr) <= 0) continue;
        for (Party from = 0; from < ready.size(); ++from) {
            if (ready[from].revents == 0) continue;
            const ssize_t size = ::read(ready[from].fd, buffer.data(), buffer.size());
            if (size > 0) enqueue(from, {buffer.data(), static_cast<std::size_t>(size)});
        }
    }
}

void ZoneLinks::enqueue(Party from, std::string_view bytes) {
    in_addr_t destination = 0;
    if (bytes.size() < kDestinationAt + sizeof destination) return;
    std::memcpy(&destination, &bytes[kDestinationAt], sizeof destination);
    const auto found = nodes_by_address_.find(destination);
    if (found == nodes_by_address_.end()) return;
    const Party to = found->second;
    if (from % zones_ == to % zones_) {
        queue_.push_front({.to = to, .bytes = std::string(bytes)});
    } else {
        queue_.push_back({.due_ns = kernel_clock().monotonic_ns() + delay_ns_,
                          .to = to,
                          .bytes = std::string(bytes)});
    }
}

Result<std::uint64_t> measure_round_trip_ns(Network& network, Link link) {
    const std::array ways = {link, Link{link.to, link.from}};
    std::map<Party, FileDescriptor> sockets;
    for (const Link way : ways) {
        WALRUS_RETURN_IF_ERROR(network.run_inside(way.from, [&]() -> Status {
            const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
            sockets.emplace(way.from, FileDescriptor(fd));
            const sockaddr_in own = namespace_endpoint(way.from, kRoundTripPort);
            if (::bind(fd, reinterpret_cast<const sockaddr*>(&own), sizeof own) == 0) return {};
            return os_error("listen for probes at", party_name(way.from), errno);
        }));
    }
    std::array<std::uint64_t, 21> times_ns{};
    for (std::uint64_t& time_ns : times_ns) {
        const std::uint64_t begin_ns = kernel_clock().monotonic_ns();
        for (const Link way : ways) {
            char byte = 0;
            const sockaddr_in to = namespace_endpoint(way.to, kRoundTripPort);
            ::sendto(sockets[way.from].get(), &byte, 1, 0, reinterpret_cast<const sockaddr*>(&to),
                     sizeof to);
            pollfd arrival{.fd = sockets[way.to].get(), .events = POLLIN, .revents = 0};
            if (::poll(&arrival, 1, kRoundTripTimeoutMs) == 1 &&
                ::recv(arrival.fd, &byte, 1, 0) == 1)
                continue;
            return Error{Errc::kTimeout, "no probe passes " + links_text({&way, 1})};
        }
        time_ns = kernel_clock().monotonic_ns() - begin_ns;
    }
    std::ranges::sort(times_ns);
    return times_ns[times_ns.size() / 2];
}

}  // namespace walrus::harness
