#include "walrus/node/server.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/base/log.h"
#include "walrus/broker/partition/expiry.h"
#include "walrus/broker/timed_env.h"
#include "walrus/net/frame_server.h"
#include "walrus/net/tls/tls_hello.h"
#include "walrus/node/access/access_state.h"
#include "walrus/node/admin/admin_server.h"
#include "walrus/node/admin/limit_usage.h"
#include "walrus/node/advertised_addresses.h"
#include "walrus/node/cluster/client_fence.h"
#include "walrus/node/cluster/open_storage.h"
#include "walrus/node/cluster/traffic_calls.h"
#include "walrus/node/config/client_security.h"
#include "walrus/node/config/group_settings.h"
#include "walrus/node/config/kafka_options.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/oauth_settings.h"
#include "walrus/node/config/security_warnings.h"
#include "walrus/node/dynamic_configs.h"
#include "walrus/node/kafka/service.h"
#include "walrus/node/memory/memory_manager.h"
#include "walrus/node/ready_watch.h"
#include "walrus/node/text/text_handler.h"
#include "walrus/node/usable_cores.h"
#include "walrus/protocol/text_codec.h"

namespace walrus::node {
namespace {

// A producer with five requests in flight has come to wait for replies by then.
constexpr std::uint64_t kFarewellMs = 50;
constexpr std::uint64_t kWatchMs = 1000;
// Admin requests wait this long for a starting broker to become ready.  After that the broker has
// probably lost its quorum, and the operator needs the admin API to find that out.
constexpr std::uint64_t kStartupWaitMs = 10'000;
// Less room than for so many log files is little.
constexpr std::uint64_t kFilesAhead = 4;

static_assert(protocol::kMaxTextCommandBytes <
                  net::shortest_like_tls(net::LengthOrder::kLittleEndian),
              "a command could be taken for TLS");

class NodeServer final : public Server {
public:
    NodeServer(const ResolvedConfig& resolved, Platform& platform, ServerEvents events)
        : resolved_(resolved),
          config_(resolved_.config),
          platform_(platform),
          events_(std::move(events)) {}
    ~NodeServer() override {
        loop_.cancel(ready_timer_);
        loop_.cancel(watch_timer_);
        loop_.cancel(startup_timer_);
        if (storage_ != nullptr) storage_->abandon();  // While those who asked are still there.
    }

    Status open();
    Status check();
    const OpenPorts& ports() const override { return ports_; }
    void show_config(const ResolvedConfig& config,
                     std::span<const std::string> reload_problems) override;
    ClusterStorage& storage() override { return *storage_; }
    kafka::KafkaService& kafka_service() override { return *kafka_; }
    TextService& text_service() override { return *text_; }
    DynamicConfigs& dynamic_configs() override { return *dynamic_; }
    Status secure_clients(const Config& config) override;
    Status reload_files(const Config& config, const SecurityFileGroup& group) override;
    void shut_down(std::function<void(Status)> done) override;

private:
    Status open_doors();
    Status open_kafka_doors(net::ServerOptions options);
    Result<OpenPort> open_kafka_door(net::ServerOptions options, const kafka::Listener* listener);
    void advertise() { advertiser_.update(*storage_->broker().notebook(), listeners_); }
    Result<OpenPort> open_door(net::ServerOptions options, net::HandlerFactory make_handler);
    // Puts `security` into effect, unless it is an error or a listener rejects its TLS settings.
    Status apply(const Config& config, Result<ClientSecurity> security);
    void admit(const kafka::Admission& admission, const OAuthConfig& oauth);
    void set_rules(std::shared_ptr<const Rules> rules);
    // Returns the security warnings that apply now, and logs those that are new.
    const SecurityWarnings& update_warnings();
    Status open_admin();
    Status open_storage();
    void serve();
    StorageParts storage_parts();
    std::string not_ready() const;
    void tell_ready();
    // Returns why the client listeners must stay closed, or "" if they can open.
    std::string startup_obstacle() const;
    Status accept_clients();
    // Serves the admin requests that have been waiting since the start.
    void finish_startup();
    const DiskWatch& look_at_disk();
    void watch();
    void tell_trouble();
    void drain();
    void on_drained();

    const ResolvedConfig resolved_;
    const Config& config_;
    Platform& platform_;
    net::Loop& loop_ = platform_.main_loop();
    const ServerEvents events_;
    MemoryManager memory_{loop_,
                          config_.memory_budget,
                          config_.ring_size_bytes,
                          platform_.memory_limits(),
                          config_.read_cache_bytes,
                          !config_.object_store.empty()};
    Guard guard_{loop_, &platform_.clock()};
    Random& random_ = platform_.random();
    oauth::TokenVerifier tokens_{platform_.disk(), platform_.clock()};
    std::vector<kafka::Listener> listeners_;  // Their doors are the last.
    std::size_t first_listener_ = 0;          // Among the doors.
    ListenerAdvertiser advertiser_{config_.node_id};
    OpenPorts ports_;
    AdminSource admin_source_;
    broker::SyncTimes sync_times_;
    const std::unique_ptr<env::Env> disk_ =
        broker::make_timed_env(platform_.disk(), platform_.clock(), sync_times_);
    // Each stands on those above it.
    FurtherLoops io_loops_;  // It is empty if only the config is checked.
    std::vector<net::ServerLoop> other_loops_;
    std::unique_ptr<traffic::TrafficMonitor> traffic_;
    std::unique_ptr<ClusterStorage> storage_;
    std::optional<DynamicConfigs> dynamic_;
    std::optional<broker::Expiry> expiry_;
    std::unique_ptr<TextService> text_;
    std::unique_ptr<kafka::KafkaService> kafka_;
    ClientSecurity security_;
    std::vector<net::ServerTls> listener_tls_;  // It has an entry for each of doors_.
    SecurityWarnings config_warnings_;          // These change only with a reload.
    SecurityWarnings warnings_;
    LimitWarnings limit_warnings_;
    std::vector<std::unique_ptr<net::FrameServer>> doors_;
    std::optional<ClientFence> fence_;  // It exists while the listeners accept clients.
    std::unique_ptr<AdminServer> admin_;
    net::TimerId startup_timer_ = 0;
    net::TimerId ready_timer_ = 0;
    bool ready_timer_was_set_ = false;
    DiskWatch disk_watch_{config_.node_dir(), kFilesAhead* config_.log_file_bytes};
    ReadyWatch ready_watch_;
    std::pair<std::string, DiskState> told_trouble_ = {"", DiskState::kRoom};
    net::TimerId watch_timer_ = 0;
    bool has_accepted_clients_ = false;
    bool only_checks_ = false;
    std::size_t draining_ = 0;
    std::uint64_t shut_down_by_ms_ = 0;
    std::function<void(Status)> shut_down_done_;
};

// The doors come first: clients are told the port that was found, and one in use is told at once.
// Connections are refused until accept_clients(), so that clients try another broker.
Status NodeServer::open() {
    admin_source_.started_ms = loop_.now_ms();
    memory_.start(platform_);
    const std::uint32_t loops =
        config_.loops != 0 ? config_.loops : default_loops(platform_.cores());
    io_loops_ = platform_.start_loops(loops - 1);
    for (net::Loop* const other : io_loops_.loops)
        other_loops_.push_back(
            {other, std::make_shared<net::MemoryBudget>(*other, *memory_.budget())});
    log(LogLevel::kInfo, fmt::format("the number of event loops is {}", loops));
    WALRUS_RETURN_IF_ERROR(open_doors());
    WALRUS_RETURN_IF_ERROR(open_admin());
    WALRUS_RETURN_IF_ERROR(open_storage());
    serve();
    return {};
}

Status NodeServer::check() {
    only_checks_ = true;
    WALRUS_RETURN_IF_ERROR(open_doors());
    WALRUS_RETURN_IF_ERROR(open_admin());
    return ClusterStorage(storage_parts(), false).check();
}

Status NodeServer::open_doors() {
    net::ServerOptions options;
    options.memory = memory_.budget();
    options.max_connections = config_.max_connections;
    options.idle_timeout_ms = config_.idle_timeout_ms;
    auto security = load_client_security(config_, tokens_, random_);
    if (!security) return security.error();
    security_ = *std::move(security);
    options.tls = security_.tls;
    guard_.set_mapper(security_.admin.mapper);
    set_rules(security_.rules);
    if (config_.client_port) {
        options.name = "client";
        options.host = config_.client_host;
        options.port = *config_.client_port;
        options.length_order = net::LengthOrder::kLittleEndian;
        options.max_frame_bytes = protocol::kMaxTextCommandBytes;
        options.refusal = protocol::encode_text_error("too many connections, try again later");
        options.plain_refusal = protocol::encode_text_error("this port takes TLS only");
        auto port =
            open_door(options, [this](std::string_view peer) { return text_->make_handler(peer); });
        if (!port) return port.error();
        ports_.client = *std::move(port);
    }
    return open_kafka_doors(std::move(options));
}

Status NodeServer::open_kafka_doors(net::ServerOptions options) {
    options.length_order = net::LengthOrder::kBigEndian;
    options.max_frame_bytes = static_cast<std::uint32_t>(config_.max_request_bytes);
    // Kafka's clients understand nothing that they did not ask for.
    options.refusal = options.plain_refusal = {};
    options.farewell_ms = kFarewellMs;
    if (config_.kafka_port) {
        options.name = "kafka";
        options.host = config_.kafka_host;
        options.port = *config_.kafka_port;
        auto port = open_kafka_door(options, nullptr);
        if (!port) return port.error();
        ports_.kafka = *std::move(port);
    }
    auto listeners = configured_listeners(config_);
    if (!listeners) return listeners.error();
    listeners_ = *std::move(listeners);
    first_listener_ = doors_.size();
    for (const kafka::Listener& each : listeners_) {
        options.name = "kafka-" + each.name;
        options.host = each.host;
        options.port = each.port;
        options.tls = security_.listener_tls.at(doors_.size() - first_listener_);
        const auto port = open_kafka_door(options, &each);
        if (!port) return port.error();
        if (ports_.kafka.port == 0) ports_.kafka = *port;
    }
    return {};
}

Result<OpenPort> NodeServer::open_kafka_door(net::ServerOptions options,
                                             const kafka::Listener* listener) {
    const auto handlers_of = [&](std::uint32_t loop) {
        return [this, listener, loop](std::string_view peer) {
            return kafka_->make_handler(peer, listener, loop);
        };
    };
    options.other_loops = other_loops_;
    for (std::uint32_t i = 0; i < other_loops_.size(); ++i)
        options.other_loops[i].make_handler = handlers_of(i + 1);
    return open_door(std::move(options), handlers_of(0));
}

Result<OpenPort> NodeServer::open_door(net::ServerOptions options,
                                       net::HandlerFactory make_handler) {
    const std::string name = options.name;
    const std::string host = options.host;
    if (only_checks_) options.port = 0;  // Whoever has it may keep it.
    options.starts_closed = true;
    listener_tls_.push_back(options.tls);
    auto door = platform_.listen_for_clients(std::move(options), std::move(make_handler));
    if (!door) return door.error();
    doors_.push_back(*std::move(door));
    const OpenPort port{host, doors_.back()->port()};
    admin_source_.doors.push_back({name, port.text(), doors_.back().get()});
    return port;
}

Status NodeServer::secure_clients(const Config& config) {
    return apply(config, load_client_security(config, tokens_, random_));
}

Status NodeServer::reload_files(const Config& config, const SecurityFileGroup& group) {
    if (group.is_for_clients())
        return apply(config, with_reloaded_files(security_, config, group, random_));
    WALRUS_RETURN_IF_ERROR(check_peer_files(config));
    WALRUS_RETURN_IF_ERROR(apply(config, with_reloaded_files(security_, config, group, random_)));
    return storage_->renew_certificates();
}

Status NodeServer::apply(const Config& config, Result<ClientSecurity> security) {
    if (!security) return security.error();
    if (security->rules == nullptr && security_.rules != nullptr &&
        !guard_.stored()->acls.all().empty())
        return Error{
            Errc::kInvalidArgument,
            "cannot turn authorization off while the cluster stores ACLs; remove them first"};
    WALRUS_RETURN_IF_ERROR(storage_->peer_authentication().use(security->cluster_secret));
    std::vector<net::ServerTls> listener_tls(first_listener_, security->tls);
    std::ranges::copy(security->listener_tls, std::back_inserter(listener_tls));
    for (std::size_t door = 0; door < doors_.size(); ++door) {
        const Status taken = doors_[door]->set_tls(listener_tls.at(door));
        if (taken) continue;
        for (std::size_t other = 0; other < door; ++other)
            WALRUS_ASSERT(doors_[other]->set_tls(listener_tls_[other]));
        return taken;
    }
    listener_tls_ = std::move(listener_tls);
    security_ = *std::move(security);
    admit(security_.admission, config.oauth);
    guard_.set_mapper(security_.admin.mapper);
    if (security_.rules != guard_.file_rules()) set_rules(security_.rules);
    if (admin_ != nullptr) admin_->set_access(security_.admin, AllowedHosts(config));
    return {};
}

void NodeServer::admit(const kafka::Admission& admission, const OAuthConfig& oauth) {
    tokens_.configure(token_rules(oauth), key_sources(oauth), config_.node_dir());
    kafka_->admit(admission);
    text_->admit_certified_only(admission.is_required);
    std::set<std::string> file_users;
    if (admission.users != nullptr) {
        for (const auto& [key, secret] : admission.users->all()) file_users.insert(key.first);
        log(LogLevel::kInfo, fmt::format("loaded {} SCRAM credentials from the credentials file",
                                         admission.users->count()));
    }
    guard_.set_file_users(std::move(file_users));
}

void NodeServer::set_rules(std::shared_ptr<const Rules> rules) {
    if (rules != nullptr)
        log(LogLevel::kInfo, fmt::format("loaded {} ACLs from the ACL file",
                                         std::ranges::count_if(rules->all(), &Rule::is_listed)));
    else if (guard_.file_rules() != nullptr)
        log(LogLevel::kWarn, "authorization is now off, because acl_file was removed");
    guard_.set_rules(std::move(rules));
}

void NodeServer::show_config(const ResolvedConfig& config,
                             std::span<const std::string> reload_problems) {
    admin_source_.config = config;
    dynamic_->apply(config.config, doors_, *kafka_);
    config_warnings_ = listener_warnings(config.config, ports_, guard_.file_rules().get());
    for (SecurityWarning& warning : config_warnings(config.config))
        config_warnings_.push_back(std::move(warning));
    admin_source_.has_reload_failed = !reload_problems.empty();
    for (const std::string& problem : reload_problems)
        config_warnings_.push_back(reload_warning(problem));
    std::ranges::copy(dynamic_->warnings(), std::back_inserter(config_warnings_));
    update_warnings();
}

const SecurityWarnings& NodeServer::update_warnings() {
    guard_.catch_up();
    SecurityWarnings current = access_warnings(guard_);
    current.insert(current.begin(), config_warnings_.begin(), config_warnings_.end());
    for (SecurityWarning& warning : key_warnings(tokens_)) current.push_back(std::move(warning));
    if (std::string open = storage_->peer_authentication().describe_transition(); !open.empty())
        current.push_back(transition_warning(std::move(open)));
    for (const SecurityWarning& warning : current)
        if (std::ranges::find(warnings_, warning) == warnings_.end())
            log(LogLevel::kWarn, warning.message);
    return warnings_ = std::move(current);
}

Status NodeServer::open_admin() {
    if (!config_.admin_port) return {};
    auto admin = platform_.listen_for_admin(config_, only_checks_ ? 0 : *config_.admin_port,
                                            memory_.fixed().admin_buffer_bytes);
    if (!admin) return admin.error();
    admin_ = *std::move(admin);
    admin_->set_access(security_.admin, AllowedHosts(config_));
    ports_.admin = {config_.admin_host, admin_->port()};
    return {};
}

StorageParts NodeServer::storage_parts() {
    StorageParts parts{.config = config_, .platform = platform_, .loop = loop_, .disk = *disk_};
    parts.memory = memory_.fixed();
    parts.object_store_memory = size_object_store_memory(memory_.size().bytes);
    parts.read_cache = memory_.read_cache();
    parts.shard_loops = io_loops_.loops;
    const auto other_loops = static_cast<std::uint32_t>(parts.shard_loops.size());
    parts.shards = config_.shards != 0 ? config_.shards
                                       : default_shards(other_loops + 1, memory_.size().bytes);
    parts.shard_loops.resize(parts.shards > 1 ? std::min(parts.shards, other_loops) : 0);
    set_advertised_addresses(ports_, listeners_, parts);
    parts.coordinator_changed = [this](std::uint32_t log) {
        if (kafka_ != nullptr) kafka_->groups().forget_members(log);
    };
    // The other loops see changed ACLs, users and quotas only after the main loop has read them.
    parts.metadata_applied = [this] {
        guard_.catch_up();
        if (kafka_ != nullptr) dynamic_->catch_up();
    };
    parts.cluster_secret = security_.cluster_secret;
    parts.failed = events_.failed;
    parts.only_checks = only_checks_;
    return parts;
}

Status NodeServer::open_storage() {
    auto storage = node::open_storage(storage_parts());
    if (!storage) return storage.error();
    storage_ = *std::move(storage);
    return {};
}

void NodeServer::serve() {
    guard_.on_stored_security([this](bool exist) {
        if (admin_ != nullptr) admin_->set_has_stored_security(exist);
    });
    guard_.follow(*storage_->broker().notebook());
    expiry_.emplace(storage_->broker(), loop_, config_.retention_check_interval_ms);
    HandlerParts used{&storage_->broker(), &storage_->broker(), &loop_};
    platform_.tuning().handlers(used);
    traffic_ = start_traffic_monitor(*storage_, loop_, io_loops_.loops);
    text_ = std::make_unique<TextService>(*used.broker, *used.records, &guard_, *traffic_);
    kafka::KafkaService::Parts parts{
        *used.broker,     storage_->broker().offsets(),   *used.main_loop, random_, &guard_,
        memory_.budget(), memory_.read_cache_addresses(), traffic_.get()};
    for (const net::ServerLoop& other : other_loops_)
        parts.other_loops.push_back({other.loop, other.memory});
    kafka::KafkaOptions options = kafka_options(config_, storage_parts().kafka_address);
    options.disk_space = [this](const std::string& path) { return platform_.disk_space(path); };
    const auto check_files = [this](const Config& config) -> Status {
        WALRUS_RETURN_IF_ERROR(load_client_security(config, tokens_, random_));
        return {};
    };
    const auto on_change = [this] { show_config(dynamic_->wanted_config(), {}); };
    dynamic_.emplace(resolved_, DynamicConfigs::Parts{*storage_, check_files, on_change});
    options.changeable_configs = dynamic_->changeable();
    platform_.tuning().kafka(options);
    kafka_ = std::make_unique<kafka::KafkaService>(std::move(parts), std::move(options));
    admit(security_.admission, config_.oauth);
    admin_source_.kafka = kafka_.get();
    admin_source_.tokens = &tokens_;
    admin_source_.loop = &loop_;
    admin_source_.broker = &storage_->broker();
    admin_source_.offsets = &storage_->broker().offsets();
    admin_source_.groups = &kafka_->groups();
    admin_source_.cluster = &storage_->admin();
    admin_source_.not_ready = [this] { return not_ready(); };
    admin_source_.disk = [this]() -> const DiskWatch& { return look_at_disk(); };
    admin_source_.text = text_.get();
    admin_source_.traffic = traffic_.get();
    admin_source_.syncs = &sync_times_;
    admin_source_.listener_tls = &listener_tls_;
    admin_source_.guard = &guard_;
    admin_source_.memory = &memory_;
    admin_source_.warnings = [this]() -> const SecurityWarnings& { return update_warnings(); };
    show_config(resolved_, {});
    if (admin_ != nullptr) admin_->serve(admin_source_);
    startup_timer_ = loop_.after_ms(kStartupWaitMs, [this] { finish_startup(); });
    watch();
    tell_ready();
}

std::string NodeServer::not_ready() const {
    if (has_accepted_clients_)
        return fence_ && !fence_->reason().empty() ? fence_->reason() : storage_->not_ready();
    const std::string obstacle = startup_obstacle();
    return obstacle.empty() ? "this broker is opening its listeners" : obstacle;
}

// An operator may stop another broker as soon as this one is ready, and then needs its vote.
std::string NodeServer::startup_obstacle() const {
    std::string reason = storage_->not_ready();
    if (reason.empty() && storage_->cluster_member().awaits_promotion())
        return "this broker is waiting for the controller to make it a voter";
    return reason.empty() ? guard_.unenforced_acls() : reason;
}

Status NodeServer::accept_clients() {
    for (const auto& door : doors_) WALRUS_RETURN_IF_ERROR(door->start_accepting());
    has_accepted_clients_ = true;
    fence_.emplace(ClientFence::Parts{platform_, storage_->cluster_member(), storage_->transport(),
                                      doors_, config_.broker_session_timeout_ms,
                                      [this] { return guard_.unenforced_acls(); }});
    return {};
}

void NodeServer::finish_startup() {
    loop_.cancel(std::exchange(startup_timer_, 0));
    if (storage_->is_forming()) {
        startup_timer_ = loop_.after_ms(kStartupWaitMs, [this] { finish_startup(); });
        return;
    }
    if (admin_ != nullptr) admin_->finish_startup();
}

const DiskWatch& NodeServer::look_at_disk() {
    std::vector<std::string> online = config_.node_dirs();
    const std::vector<std::uint32_t> offline =
        storage_->cluster_member().directory_status().offline;
    for (auto at = offline.rbegin(); at != offline.rend(); ++at) online.erase(online.begin() + *at);
    const std::string directory = std::ranges::min(online, {}, [this](const std::string& path) {
        const env::DiskSpace space = platform_.disk_space(path);
        if (space.size_bytes == 0) return 1.0;
        return static_cast<double>(space.free_bytes) / static_cast<double>(space.size_bytes);
    });
    disk_watch_.set_directory(directory);
    disk_watch_.look(storage_->space(), platform_.disk_space(directory));
    return disk_watch_;
}

void NodeServer::watch() {
    dynamic_->catch_up();
    advertise();
    update_warnings();
    guard_.audit()->tick(loop_.now_ms());
    for (const std::string& message : limit_warnings_.update(limit_usage(admin_source_)))
        log(LogLevel::kWarn, message);
    look_at_disk();
    memory_.tick(storage_->wal_count());
    traffic_->collect();
    if (!admin_source_.is_draining) ready_watch_.look(not_ready());
    tell_trouble();
    watch_timer_ = loop_.after_ms(kWatchMs, [this] { watch(); });
}

void NodeServer::tell_trouble() {
    const std::pair trouble(ready_watch_.reason(), disk_watch_.state());
    if (trouble == told_trouble_) return;
    told_trouble_ = trouble;
    if (!events_.troubled) return;
    const bool has_room = trouble.second == DiskState::kRoom;
    events_.troubled(!trouble.first.empty() || has_room ? trouble.first : disk_watch_.text());
}

// A cluster has nobody who tells that it can be used: it is looked at.
void NodeServer::tell_ready() {
    constexpr std::uint64_t kLookMs = 10;
    const std::string reason = startup_obstacle();
    if (!reason.empty() || !ready_timer_was_set_) {
        ready_timer_was_set_ = true;
        ready_timer_ = loop_.after_ms(reason.empty() ? 0 : kLookMs, [this] {
            ready_timer_ = 0;
            tell_ready();
        });
        return;
    }
    dynamic_->catch_up();
    advertise();
    update_warnings();
    if (const Status status = accept_clients(); !status) return events_.failed(status.error());
    finish_startup();
    events_.ready();
}

// --- the end ---

// Others take over what this node leads while its clients are still served.
void NodeServer::shut_down(std::function<void(Status)> done) {
    admin_source_.is_draining = true;
    loop_.cancel(ready_timer_);
    loop_.cancel(std::exchange(startup_timer_, 0));
    shut_down_done_ = std::move(done);
    shut_down_by_ms_ = loop_.now_ms() + config_.shutdown_timeout_ms;
    const auto shake_off = [this] {
        for (const auto& door : doors_) door->shake_off();
    };
    storage_->step_aside(config_.shutdown_timeout_ms / 2, shake_off, [this] { drain(); });
}

void NodeServer::drain() {
    fence_.reset();
    draining_ = doors_.size();
    // What stepping aside has left.
    const std::uint64_t now_ms = loop_.now_ms();
    const std::uint64_t left_ms = shut_down_by_ms_ - std::min(shut_down_by_ms_, now_ms);
    for (const auto& door : doors_) door->drain(left_ms, [this] { on_drained(); });
}

void NodeServer::on_drained() {
    if (--draining_ > 0) return;
    loop_.cancel(std::exchange(watch_timer_, 0));
    admin_.reset();
    admin_source_.doors.clear();
    doors_.clear();
    expiry_.reset();
    shut_down_done_(storage_->close());
}

}  // namespace

Status Server::check(const ResolvedConfig& config, Platform& platform) {
    return NodeServer(config, platform, {}).check();
}

Result<std::unique_ptr<Server>> Server::start(const ResolvedConfig& config, Platform& platform,
                                              ServerEvents events) {
    auto server = std::make_unique<NodeServer>(config, platform, std::move(events));
    WALRUS_RETURN_IF_ERROR(server->open());
    return std::unique_ptr<Server>(std::move(server));
}

}  // namespace walrus::node
