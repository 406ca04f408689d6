// Applies changes to a running broker: the configuration on SIGHUP, and security files by itself.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "walrus/broker/worker_pool.h"
#include "walrus/node/config/file_watcher.h"
#include "walrus/node/server.h"

namespace walrus::node {

// Used on the main loop.
class Reloader {
public:
    // Create it before the server first reads the files.  `server` must be set while the loop runs.
    // `config` always holds the settings that are in effect.
    Reloader(ResolvedConfig& config, net::Loop& loop, const std::unique_ptr<Server>& server);

    // Applies what can change without a restart.  A part that fails stays as it was.  The server
    // log is reopened even if `read` is an error, because the file may have been rotated.
    void on_sighup(const Result<ResolvedConfig>& read);

private:
    // Returns the parts that both watchers share.  `files` names the group in the server log.
    FileWatcher::Parts watcher_parts(net::Loop& loop, std::string_view files);
    // Applies the client security settings of `wanted`, or else resets them to those in effect.
    void reload_client_security(Config& wanted);
    void reload_peer_certificates();
    // Passes the current settings and reload problems to the admin API.
    void publish();

    ResolvedConfig& config_;
    const std::unique_ptr<Server>& server_;
    std::optional<broker::WorkerPool> reader_;  // It is started when there is a file to watch.
    std::unique_ptr<FileWatcher> client_files_;
    std::unique_ptr<FileWatcher> peer_files_;
};

}  // namespace walrus::node
