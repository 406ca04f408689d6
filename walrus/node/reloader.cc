#include "walrus/node/reloader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/clock.h"
#include "walrus/net/tls/certificate_dates.h"
#include "walrus/node/cluster/peer_options.h"
#include "walrus/node/config/door_settings.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/reload.h"
#include "walrus/node/log_output.h"

namespace walrus::node {
namespace {

std::vector<std::string> client_security_paths(const Config& config) {
    std::vector<std::string> paths = {config.client_rules, config.admin_token_file,
                                      config.imported.jaas_file};
    const auto add = [&](const net::TlsFiles& files) {
        paths.insert(paths.end(), {files.certificate, files.key, files.authority});
    };
    if (config.client_login != ClientUse::kOff) paths.push_back(config.client_users);
    if (config.client_tls != ClientUse::kOff) add(config.client_tls_files);
    for (const kafka::Listener& listener : valid_listeners(config)) add(listener.tls_files);
    return paths;
}

std::vector<std::string> peer_certificate_paths(const Config& config) {
    return {config.peer_tls_cert, config.peer_tls_key, config.peer_tls_ca};
}

// A stale Secret would otherwise replace a valid certificate on all brokers at once.
Status check_certificate_dates(const Config& config, const std::string& path,
                               const std::string& content) {
    std::vector<net::TlsFiles> presented = {peer_tls_files(config), config.client_tls_files};
    for (const kafka::Listener& listener : valid_listeners(config))
        presented.push_back(listener.tls_files);
    const auto files = std::ranges::find(presented, path, &net::TlsFiles::certificate);
    if (files == presented.end()) return {};
    const auto now_s = static_cast<std::int64_t>(system_clock().wall_ms() / 1000);
    const std::string_view problem = net::validity_problem(content, now_s, files->passwords);
    if (problem.empty()) return {};
    return Error{Errc::kInvalidArgument, fmt::format("certificate {} {}", path, problem)};
}

}  // namespace

Reloader::Reloader(ResolvedConfig& config, net::Loop& loop, const std::unique_ptr<Server>& server)
    : config_(config), server_(server) {
    FileWatcher::Parts client = watcher_parts(loop, "client security files");
    client.paths = [this] { return client_security_paths(config_.config); };
    client.load = [this] { return server_->secure_clients(config_.config); };
    client_files_ = std::make_unique<FileWatcher>(std::move(client));
    FileWatcher::Parts peer = watcher_parts(loop, "peer certificates");
    peer.paths = [this] { return peer_certificate_paths(config_.config); };
    peer.load = [this] { return server_->renew_certificates(); };
    peer_files_ = std::make_unique<FileWatcher>(std::move(peer));
}

FileWatcher::Parts Reloader::watcher_parts(net::Loop& loop, std::string_view files) {
    FileWatcher::Parts parts{.loop = loop, .interval_ms = config_.config.file_check_interval_ms};
    parts.run_elsewhere = [this](std::function<void()> work) {
        if (!reader_) reader_.emplace(1);
        reader_->run(std::move(work));
    };
    parts.check = std::bind_front(&check_certificate_dates, std::cref(config_.config));
    parts.on_result = [this, files](const Status& status) {
        if (status) log(LogLevel::kInfo, fmt::format("the current {} are now in effect", files));
        publish();
    };
    return parts;
}

void Reloader::on_sighup(const Result<ResolvedConfig>& read) {
    const Config& running = config_.config;
    ResolvedConfig wanted = read ? *read : config_;
    wanted.config.bootstrap = running.bootstrap;
    wanted.config.restore_from_object_store = running.restore_from_object_store;
    wanted.config.restore_checkpoint = running.restore_checkpoint;
    if (!running.seeds.empty()) {
        wanted.config.join = running.join;
        if (!wanted.has_fixed_id()) wanted.config.node_id = running.node_id;
    }
    reload_client_security(wanted.config);
    const Reload found = reload(config_, wanted);
    auto sink = make_log_sink(found.config.config, system_clock());
    if (sink) {
        set_log_sink(*std::move(sink));
        config_ = found.config;
        log(LogLevel::kInfo, fmt::format("SIGHUP: reopened the server log{}{}",
                                         found.taken.empty() ? "" : "; applied: ", found.taken));
    } else {
        keep_door_settings(found.config.config, config_.config);
        log(LogLevel::kError,
            fmt::format("SIGHUP: reload failed, keeping the previous server log settings: {}",
                        sink.error().to_string()));
    }
    if (!read)
        log(LogLevel::kError,
            fmt::format("SIGHUP: reload failed, keeping the previous configuration: {}",
                        read.error().to_string()));
    if (!found.need_restart.empty())
        log(LogLevel::kWarn,
            fmt::format("SIGHUP: changed settings that require a restart: {}", found.need_restart));
    reload_peer_certificates();
    publish();
}

void Reloader::reload_client_security(Config& wanted) {
    Config next = config_.config;
    keep_door_settings(wanted, next);
    const Status loaded = client_files_->reload_now(client_security_paths(next), [&]() -> Status {
        // A properties file that was cut short is still valid.
        if (!config_.config.super_users.empty() && next.super_users.empty() &&
            next.client_rules.empty())
            return Error{Errc::kInvalidArgument,
                         "removing super_users or authorizer.class.name requires a restart"};
        return server_->secure_clients(next);
    });
    if (loaded)
        return log(LogLevel::kInfo,
                   "SIGHUP: reloaded the client security settings and files; TLS changes apply to "
                   "new connections");
    keep_door_settings(config_.config, wanted);
    log(LogLevel::kError,
        fmt::format("SIGHUP: reload failed, keeping the previous client security settings: {}",
                    loaded.error().message));
}

void Reloader::reload_peer_certificates() {
    if (config_.config.peer_tls_cert.empty()) return;
    const Status loaded = peer_files_->reload_now(peer_certificate_paths(config_.config),
                                                  [&] { return server_->renew_certificates(); });
    if (!loaded)
        return log(LogLevel::kError,
                   fmt::format("SIGHUP: reload failed, keeping the previous peer certificates: {}",
                               loaded.error().message));
    log(LogLevel::kInfo, "SIGHUP: reloaded the peer certificates; they apply to new connections");
}

void Reloader::publish() {
    std::vector<std::string> problems = {client_files_->problem(), peer_files_->problem()};
    std::erase(problems, "");
    server_->show_config(config_, problems);
}

}  // namespace walrus::node
