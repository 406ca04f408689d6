#include "walrus/node/config/accepted_acl_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "walrus/env/posix_env.h"
#include "walrus/env/whole_file.h"
#include "walrus/node/access/rules.h"

namespace walrus::node {
namespace {

constexpr std::string_view kCopyName = "accepted-acl-file";

bool is_line_break(char c) {
    return c == '\n' || c == '\r';
}

// Returns the directories that can be this broker's.  With seeds, its id may still be unknown.
std::vector<std::string> possible_node_dirs(const Config& config) {
    if (config.seeds.empty()) return {config.node_dir()};
    auto names = env::posix_env().list(config.data_dir).value_or(std::vector<std::string>());
    for (std::string& name : names) name = env::join_path(config.data_dir, name);
    return names;
}

// Returns true if some request would be allowed by an empty file, but not by the ACLs in `text`.
bool restricts_access(const Config& config, std::string_view text) {
    const auto acls = Rules::parse("", text);
    return acls && std::ranges::any_of((*acls)->all(), [&](const Rule& rule) {
               return !rule.allows || (config.allow_everyone_if_no_acl_found && !rule.is_super);
           });
}

// An empty file is what a write on a full disk leaves behind.
bool is_cut_short(const Config& config, std::string_view content, std::string_view accepted) {
    if (content.size() >= accepted.size() || !accepted.starts_with(content)) return false;
    return content.empty() ? restricts_access(config, accepted)
                           : !is_line_break(accepted[content.size()]);
}

}  // namespace

Status store_accepted_acl_file(const std::string& node_dir, const WatchedFile& file) {
    const std::string copy = file.identity + "\n" + file.content;
    const auto stored = env::read_whole(env::posix_env(), env::join_path(node_dir, kCopyName));
    if (stored && *stored == copy) return {};
    return env::replace_whole(env::posix_env(), node_dir, kCopyName, copy);
}

Status check_acl_file_is_whole(const Config& config, const WatchedFile& file) {
    if (!file.content.empty() && is_line_break(file.content.back())) return {};
    const std::string header = file.identity + "\n";
    for (const std::string& directory : possible_node_dirs(config)) {
        const auto copy = env::read_whole(env::posix_env(), env::join_path(directory, kCopyName));
        if (!copy || !copy->starts_with(header)) continue;
        const std::string_view accepted = std::string_view(*copy).substr(header.size());
        if (is_cut_short(config, file.content, accepted))
            return Error{Errc::kInvalidArgument,
                         fmt::format("acl_file: {} was cut short in place, and has only the first "
                                     "{} of the {} bytes that this broker last accepted; restore "
                                     "the file, or append a line break if the change is intended",
                                     config.client_rules, file.content.size(), accepted.size())};
    }
    return {};
}

}  // namespace walrus::node
