#include "harness/scenario/hosts_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "harness/driver/command_template.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/shell_word.h"
#include "harness/scenario/scenario_parts.h"

namespace walrus::harness {
namespace {

// The keys that the top level sets for every host, and that a host may set for itself.
struct SharedKeys {
    std::string connect = "ssh {name}";
    std::string directory = "/var/tmp";
};

SharedKeys read_shared_keys(TomlTable& table, const SharedKeys& defaults) {
    SharedKeys keys{.connect = table.text("connect", defaults.connect),
                    .directory = table.text("directory", defaults.directory)};
    // The path is put into configuration files of unknown syntax, so it must need no quoting.
    if (table.has("directory") &&
        (!keys.directory.starts_with('/') || quoted_for_shell(keys.directory) != keys.directory)) {
        table.problem("directory",
                      "must be an absolute path of letters, digits and the characters / - _ .");
    }
    return keys;
}

// Returns the words of the connect command for one host.
Result<std::vector<std::string>> connect_command(const std::string& text, const std::string& name) {
    auto words = expand_command(text, {{"name", name}});
    if (!words) return words;
    if (words->empty()) return Error{Errc::kInvalidArgument, "the command is empty"};
    // A run has no terminal for prompts.  A session must not become the master of other sessions,
    // because the harness ends each session on its own.
    if (std::filesystem::path(words->front()).filename() == "ssh")
        words->insert(words->begin() + 1, {"-T", "-oBatchMode=yes", "-oControlMaster=no"});
    return words;
}

HostSpec read_host(TomlTable& table, const SharedKeys& defaults) {
    const SharedKeys keys = read_shared_keys(table, defaults);
    HostSpec host;
    host.name = table.required_text("name");
    host.address = table.text("address", host.name.substr(host.name.rfind('@') + 1));
    host.directory = keys.directory;
    const auto is_blank = [](unsigned char c) { return c <= ' '; };
    if (host.name.starts_with('-') || std::ranges::any_of(host.name, is_blank))
        table.problem("name", "must not start with '-' or contain white space");
    if (auto words = connect_command(keys.connect, host.name)) {
        host.connect = std::move(*words);
    } else {
        table.problem("connect", words.error().message);
    }
    if (!table.has("connect") && keys.connect.find("{name}") == std::string::npos)
        table.problem("connect", "must contain {name}, unless it is set for each host");
    table.finish();
    return host;
}

}  // namespace

Result<HostsFile> parse_hosts_file(std::string_view text, const std::string& path) {
    const auto root = parse_toml(text, path, {});
    if (!root) return root.error();
    Problems problems(path);
    TomlTable top(*root, "the hosts file", problems);
    const SharedKeys defaults = read_shared_keys(top, {});
    std::error_code ignored;
    const std::string directory = std::filesystem::absolute(path, ignored).parent_path();
    const auto read_hosts = [&](const char* key) {
        std::vector<HostSpec> hosts;
        for (const toml::table* entry : top.tables(key)) {
            TomlTable table(*entry, fmt::format("[[{}]]", key), problems);
            HostSpec host = read_host(table, defaults);
            if (std::ranges::count(hosts, host.address, &HostSpec::address) > 0) {
                problems.add(table.line(),
                             fmt::format("two [[{}]] tables have the address {}; list a host once",
                                         key, host.address));
            }
            host.connect_directory = directory;
            hosts.push_back(std::move(host));
        }
        return hosts;
    };
    HostsFile file{.nodes = read_hosts("node"), .workers = read_hosts("worker")};
    top.finish();
    if (file.nodes.empty() && file.workers.empty())
        problems.add(1, "the file lists no host; add a table [[node]] with a name for each host");
    if (!problems.empty()) return problems.error();
    return file;
}

Result<HostsFile> load_hosts_file(const std::string& path) {
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    return parse_hosts_file(*text, path);
}

}  // namespace walrus::harness
