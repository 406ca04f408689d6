// The file of --hosts, which lists the machines of a run.  See harness/docs/hosts.md.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

struct HostSpec {
    std::string name;       // As the connect command takes it, such as "admin@kafka1".
    std::string address;    // An IPv4 address or a DNS name.
    std::string directory;  // An absolute path on the host, below which a run keeps its files.
    // The command that runs a program on the host, when the program's name is appended to it.
    std::vector<std::string> connect;
    std::string connect_directory;  // The connect command runs in this local directory.
};

struct HostsFile {
    std::vector<HostSpec> nodes;  // The first one runs n1.
    std::vector<HostSpec> workers;
};

// Fails with kInvalidArgument and one line for each problem.
Result<HostsFile> parse_hosts_file(std::string_view text, const std::string& path);
// Reads and parses the file.
Result<HostsFile> load_hosts_file(const std::string& path);

}  // namespace walrus::harness
