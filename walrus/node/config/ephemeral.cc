#include "walrus/node/config/ephemeral.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <vector>

#include "walrus/base/log.h"

namespace walrus::node {

Result<std::unique_ptr<EphemeralDirectory>> EphemeralDirectory::create(const std::string& parent) {
    std::string path = parent + "/walrusd-XXXXXX";
    if (::mkdtemp(path.data()) == nullptr)
        return Error{Errc::kIo, fmt::format("cannot create a temporary data directory in {}: {}; "
                                            "set TMPDIR to a writable directory",
                                            parent, std::generic_category().message(errno))};
    return std::unique_ptr<EphemeralDirectory>(new EphemeralDirectory(std::move(path)));
}

void EphemeralDirectory::remove() const {
    // After a second signal, the server is still creating and renaming files.
    constexpr int kAttempts = 10;
    std::error_code error;
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        std::filesystem::remove_all(path_, error);
        if (!error && !std::filesystem::exists(path_, error)) return;
    }
    log(LogLevel::kWarn,
        fmt::format("cannot delete the temporary data directory {}: {}; delete it manually", path_,
                    error.message()));
}

Result<ResolvedConfig> resolve_ephemeral_config(std::span<const Given> given,
                                                const std::string& directory) {
    constexpr const char* kOrigin = "--ephemeral";
    std::vector<Given> all = {{"data_dir", {directory}, kOrigin},
                              {"loops", {"1"}, kOrigin},
                              {"log_level", {"warn"}, kOrigin}};
    for (const char* name :
         {"client_port", "kafka_port", "admin_port", "raft_port", "first_start_wait_ms"})
        all.push_back({name, {"0"}, kOrigin});
    all.insert(all.end(), given.begin(), given.end());
    auto resolved = resolve_config(all);
    if (!resolved) return resolved;

    Config& config = resolved->config;
    for (const auto& [name, is_set] : {std::pair("data_dir", config.data_dir != directory),
                                       {"extra_data_dirs", !config.extra_data_dirs.empty()},
                                       {"join", !config.join.empty()},
                                       {"seeds", !config.seeds.empty()},
                                       {"initial_peer", !config.initial_peer.empty()}}) {
        if (!is_set) continue;
        return Error{Errc::kInvalidArgument,
                     fmt::format("{}: {} cannot be set with --ephemeral, which runs a single "
                                 "broker in a temporary directory; remove one of the two",
                                 resolved->origins[name], name)};
    }
    config.is_ephemeral = true;
    return resolved;
}

}  // namespace walrus::node
