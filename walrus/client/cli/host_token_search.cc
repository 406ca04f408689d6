#include "walrus/client/cli/host_token_search.h"

#include <glob.h>
#include <netdb.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <memory>

#include "walrus/client/host_token.h"
#include "walrus/protocol/properties_text.h"

namespace walrus::client {
namespace {

// These are the places of the package and the image, of Kafka's images, and of the default data_dir
// with the numbered directories of the manual's cluster.
constexpr std::array kStandardDirectories = {"/var/lib/walrus",
                                             "/var/lib/walrus/*",
                                             "/var/lib/kafka/data",
                                             "/bitnami/kafka/data",
                                             "/tmp/kraft-combined-logs",
                                             "/tmp/kafka-logs",
                                             "data*"};

// Returns a glob pattern that matches only `path`.
std::string literal_pattern(std::string_view path) {
    std::string pattern;
    for (const char c : path) {
        if (c == '*' || c == '?' || c == '[' || c == '\\') pattern += '\\';
        pattern += c;
    }
    return pattern;
}

// Returns the first entry of Kafka's log.dirs, which Walrus uses as data_dir.
std::string first_directory(std::string_view list) {
    const std::vector<std::string> directories = protocol::split_property_list(list);
    return directories.empty() ? "" : directories.front();
}

// Returns the data directory that a TOML or properties file names, or "".
std::string configured_directory(const std::string& path) {
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(path, ignored)) return {};
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    std::string directory;
    for (const protocol::PropertyLine& line : protocol::property_lines(text.str(), true)) {
        const std::string_view value = protocol::trim_property(line.value());
        if (line.name() == "log.dirs" || line.name() == "log.dir")
            directory = first_directory(protocol::decode_escapes(value));
        if (line.name() == "data_dir" && !value.empty())
            directory = value.substr(1, value.find(value.front(), 1) - 1);  // It is in quotes.
    }
    return directory;
}

std::vector<std::string> matching_paths(const std::string& pattern) {
    glob_t found{};
    std::vector<std::string> paths;
    if (::glob(pattern.c_str(), 0, nullptr, &found) == 0)
        paths.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
    ::globfree(&found);
    return paths;
}

// Returns the token in the file, if the broker that wrote the file is still running.
std::optional<HostToken> read_valid_token(const std::string& path) {
    constexpr std::size_t kReadBytes = 512;
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(path, ignored)) return std::nullopt;
    std::FILE* const file = std::fopen(path.c_str(), "re");
    if (file == nullptr) return std::nullopt;
    const bool is_locked = ::flock(::fileno(file), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    std::string text(kReadBytes, '\0');
    text.resize(std::fread(text.data(), 1, text.size(), file));
    std::fclose(file);
    return is_locked ? HostToken::decode(text) : std::nullopt;
}

std::string numeric_host(const sockaddr* address, socklen_t size) {
    std::array<char, NI_MAXHOST> host{};
    ::getnameinfo(address, size, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST);
    return host.data();
}

// Returns true if the address belongs to this host.  The route to such an address has that address
// as its source.  Connecting a UDP socket selects the route and sends nothing.
bool is_own_address(const addrinfo& target) {
    const std::string host = numeric_host(target.ai_addr, target.ai_addrlen);
    if (host.starts_with("127.") || host == "0.0.0.0" || host == "::") return true;
    const int socket = ::socket(target.ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (socket < 0) return false;
    sockaddr_storage storage{};
    auto* const source = reinterpret_cast<sockaddr*>(&storage);
    socklen_t size = sizeof storage;
    const bool has_route = ::connect(socket, target.ai_addr, target.ai_addrlen) == 0 &&
                           ::getsockname(socket, source, &size) == 0;
    ::close(socket);
    return has_route && numeric_host(source, size) == host;
}

// Returns the IP address of `admin` at which the token's broker listens, or "".
std::string listening_address(const HostToken& token, const Address& admin) {
    if (token.port != admin.port || token.network != network_namespace_id()) return {};
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* first = nullptr;
    if (::getaddrinfo(admin.host.c_str(), std::to_string(admin.port).c_str(), &hints, &first) != 0)
        return {};
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(first, &::freeaddrinfo);
    for (const addrinfo* each = first; each != nullptr; each = each->ai_next) {
        std::string host = numeric_host(each->ai_addr, each->ai_addrlen);
        const bool is_wildcard = token.ip_address == "::" ||
                                 (token.ip_address == "0.0.0.0" && each->ai_family == AF_INET);
        if (is_wildcard ? is_own_address(*each) : host == token.ip_address) return host;
    }
    return {};
}

}  // namespace

std::vector<std::string> data_directory_patterns(const BrokerVariables& variables) {
    const auto value_of = [&](std::string_view name) {
        const auto found = variables.find(name);
        return found == variables.end() ? std::string() : found->second;
    };
    std::vector<std::string> directories = {value_of("WALRUS_DATA_DIR"),
                                            configured_directory(value_of("WALRUS_CONFIG"))};
    for (const char* name :
         {"KAFKA_LOG_DIRS", "KAFKA_LOG_DIR", "KAFKA_CFG_LOG_DIRS", "KAFKA_CFG_LOG_DIR"})
        directories.push_back(first_directory(value_of(name)));
    for (const char* path :
         {"/etc/walrus/walrus.toml", "/mnt/shared/config/server.properties",
          "/bitnami/kafka/config/server.properties", "/opt/bitnami/kafka/config/server.properties",
          "/opt/kafka/config/server.properties", "/opt/kafka/config/kraft/server.properties",
          "/etc/kafka/server.properties"})
        directories.push_back(configured_directory(path));
    std::vector<std::string> patterns;
    for (const std::string& directory : directories)
        if (!directory.empty()) patterns.push_back(literal_pattern(directory));
    patterns.insert(patterns.end(), kStandardDirectories.begin(), kStandardDirectories.end());
    return patterns;
}

std::optional<FoundHostToken> find_host_token(const std::vector<std::string>& directory_patterns,
                                              const Address& admin) {
    const std::string files = "/" + std::string(kHostTokenFilePrefix) + "*";
    for (const std::string& directory : directory_patterns) {
        for (const std::string& path : matching_paths(directory + files)) {
            const std::optional<HostToken> token = read_valid_token(path);
            if (!token) continue;
            std::string ip_address = listening_address(*token, admin);
            if (!ip_address.empty()) return FoundHostToken{token->token, std::move(ip_address)};
        }
    }
    return std::nullopt;
}

}  // namespace walrus::client
