#include "walrus/node/reloader.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "walrus/base/clock.h"
#include "walrus/node/config/accepted_acl_file.h"
#include "walrus/node/config/door_settings.h"
#include "walrus/node/config/reload.h"
#include "walrus/node/log_output.h"

namespace walrus::node {

Reloader::Reloader(ResolvedConfig& config, net::Loop& loop, const std::unique_ptr<Server>& server)
    : config_(config), server_(server) {
    for (const SecurityFileGroup& group : security_file_groups(config_.config)) {
        const std::size_t index = watchers_.size();
        FileWatcher::Parts parts{.loop = loop,
                                 .interval_ms = config_.config.file_check_interval_ms};
        parts.run_elsewhere = std::bind_front(&Reloader::run_in_background, this);
        parts.paths = [this, index] { return group_at(index).paths; };
        parts.load = [this, index] {
            return server_->reload_files(config_.config, group_at(index));
        };
        parts.on_result = [this, name = group.name](const Status& status) {
            if (status) log(LogLevel::kInfo, fmt::format("the current {} are now in effect", name));
            remember_acl_file();
            publish();
        };
        watchers_.push_back(std::make_unique<FileWatcher>(std::move(parts)));
    }
}

Reloader::~Reloader() {
    if (background_) background_->finish();
}

void Reloader::on_started() {
    remember_acl_file();
}

SecurityFileGroup Reloader::group_at(std::size_t index) const {
    return security_file_groups(config_.config).at(index);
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
    const Status secured = reload_client_security(wanted.config);
    if (secured)
        log(LogLevel::kInfo,
            "SIGHUP: reloaded the client security settings and files; TLS changes apply to new "
            "connections");
    else
        log(LogLevel::kError,
            fmt::format("SIGHUP: reload failed, keeping the previous client security settings: {}",
                        secured.error().message));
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
    settings_problem_ = secured ? "" : secured.error().message;
    for (std::size_t index = 0; index < watchers_.size(); ++index) {
        // One rejected file must not hold back the others.
        if (!secured || !group_at(index).is_for_clients()) reload_group(index);
        // The watcher withdraws its problem when the file has been corrected.
        if (watchers_[index]->problem() == settings_problem_) settings_problem_.clear();
    }
    remember_acl_file();
    publish();
}

Status Reloader::reload_client_security(Config& wanted) {
    Config next = config_.config;
    keep_door_settings(wanted, next);
    keep_door_settings(config_.config, wanted);
    // A properties file that was cut short is still valid.
    if (!config_.config.super_users.empty() && next.super_users.empty() &&
        next.client_rules.empty())
        return Error{Errc::kInvalidArgument,
                     "removing super_users or authorizer.class.name requires a restart"};
    std::map<std::size_t, WatchedFiles> files;
    const std::vector<SecurityFileGroup> groups = security_file_groups(next);
    for (std::size_t index = 0; index < groups.size(); ++index)
        if (groups[index].is_for_clients()) files[index] = read_watched_files(groups[index].paths);
    WALRUS_RETURN_IF_ERROR(server_->secure_clients(next));
    for (auto& [index, loaded] : files) watchers_.at(index)->set_loaded(std::move(loaded));
    keep_door_settings(next, wanted);
    return {};
}

void Reloader::reload_group(std::size_t index) {
    const SecurityFileGroup group = group_at(index);
    if (group.paths.empty()) return;
    if (const Status loaded = watchers_[index]->reload_now(); !loaded)
        return log(LogLevel::kError,
                   fmt::format("SIGHUP: reload failed, keeping the previous {}: {}", group.name,
                               loaded.error().message));
    log(LogLevel::kInfo, fmt::format("SIGHUP: reloaded the {}", group.name));
}

void Reloader::remember_acl_file() {
    for (std::size_t index = 0; index < watchers_.size(); ++index) {
        const WatchedFiles& loaded = watchers_[index]->loaded();
        if (loaded.empty() || group_at(index).kind != SecurityFileGroup::Kind::kAcls) continue;
        const WatchedFile& file = loaded.begin()->second;
        if (file == remembered_acl_file_) return;
        remembered_acl_file_ = file;
        run_in_background([directory = config_.config.node_dir(), file] {
            if (const Status stored = store_accepted_acl_file(directory, file); !stored)
                log(LogLevel::kWarn,
                    fmt::format("cannot store a copy of the ACL file, so this broker may not "
                                "notice if the file is cut short: {}",
                                stored.error().message));
        });
    }
}

void Reloader::publish() {
    std::vector<std::string> problems = {settings_problem_};
    for (const auto& watcher : watchers_)
        if (std::ranges::count(problems, watcher->problem()) == 0)
            problems.push_back(watcher->problem());
    std::erase(problems, "");
    server_->show_config(config_, problems);
}

void Reloader::run_in_background(std::function<void()> work) {
    if (!background_) background_.emplace(1);
    background_->run(std::move(work));
}

}  // namespace walrus::node
