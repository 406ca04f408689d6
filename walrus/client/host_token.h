// The format of the host token, which a secured broker writes for the operator on its host.
//
// The file is DATA_DIR/host-token-ID, and only its owner can read it.  It has four lines: the
// token, the IP address and the port of the admin listener, and the network namespace of that
// address.  The broker holds an exclusive flock() on the file for as long as the token is valid.
//
// walrusd includes this header too, so everything in it is inline.
#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <system_error>

namespace walrus::client {

inline constexpr std::string_view kHostTokenFilePrefix = "host-token-";

struct HostToken {
    std::string token = {};
    std::string ip_address = {};  // "0.0.0.0" and "::" stand for every address of the host.
    std::uint16_t port = 0;
    std::string network = {};  // The broker's network_namespace_id().

    std::string encode() const {
        return token + '\n' + ip_address + '\n' + std::to_string(port) + '\n' + network + '\n';
    }

    // Returns nothing if `text` is not a host token.
    static std::optional<HostToken> decode(const std::string& text) {
        HostToken decoded;
        std::istringstream lines(text);
        if (lines >> decoded.token >> decoded.ip_address >> decoded.port >> decoded.network)
            return decoded;
        return std::nullopt;
    }
};

// Returns a word that identifies the network namespace of this process among all hosts.  Containers
// and hosts can share a directory, and the same address means another socket in each of them.
inline std::string network_namespace_id() {
    std::string boot_id;
    std::ifstream("/proc/sys/kernel/random/boot_id") >> boot_id;
    std::error_code ignored;
    return boot_id + '/' + std::filesystem::read_symlink("/proc/self/ns/net", ignored).string();
}

}  // namespace walrus::client
