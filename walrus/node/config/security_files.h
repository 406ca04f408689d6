// The files that security settings name: how they are read, and which of them belong together.
//
// A start, --check-config, SIGHUP and the file watcher all use the same load function for a file,
// and each load function reads its file through this header.  All four therefore accept the same
// files.  To add a file, give it a load function, a Kind, a row in security_file_groups(), and a
// case in client_security.cc.  Server::reload_files() handles the files of peers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/node/config/config.h"
#include "walrus/node/config/file_watcher.h"

namespace walrus::node {

// Files that are valid only together, such as a certificate and its key.
struct SecurityFileGroup {
    enum class Kind : std::uint8_t {
        kClientTls,
        kListenerTls,
        kUsers,
        kJaas,
        kAcls,
        kAdminToken,
        kClusterSecret,
        kPeerTls,
    };

    Kind kind;
    std::string name;                // A plural noun for the server log.
    std::vector<std::string> paths;  // It is empty if the settings name none of the files.
    std::size_t listener = 0;        // For kListenerTls, the position in kafka_listeners.

    // Returns true if the group is a part of ClientSecurity.
    bool is_for_clients() const { return kind != Kind::kPeerTls; }
};

// Returns all groups.  Their number and order depend only on settings that require a restart.
std::vector<SecurityFileGroup> security_file_groups(const Config& config);

// Reads the file that `setting` names.  Fails with kInvalidArgument if the file cannot be read, is
// open for writing, or is a pipe, which could be read only once.
Result<WatchedFile> read_security_file(std::string_view setting, const std::string& path);

// Fails with kInvalidArgument as read_security_file() does, or if the certificate is outside its
// validity period.  A stale Secret would otherwise replace a valid certificate on all brokers.
Status check_tls_files(std::string_view name, const net::TlsFiles& files);

// Checks the files that the peer transport reads by itself.  Call it before they are loaded.
Status check_peer_files(const Config& config);

}  // namespace walrus::node
