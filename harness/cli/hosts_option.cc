#include "harness/cli/hosts_option.h"

#include <fmt/format.h>

#include "harness/hosts/placement.h"
#include "harness/hosts/remote_host.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kWorkerStartTimeoutMs = 60'000;

}  // namespace

Status HostWorkers::start(RunOptions& options) {
    if (options.hosts_file.empty()) return {};
    const auto hosts = load_hosts_file(options.hosts_file);
    if (!hosts) return hosts.error();
    if (hosts->workers.empty()) return {};
    directory_ = std::make_unique<ScratchDirectory>();
    SystemRandom random;
    options.workers.token = fmt::format("{:016x}{:016x}", random.next(), random.next());
    for (const HostSpec& spec : hosts->workers) {
        const auto host = RemoteHost::connect(spec, directory_->path());
        if (!host) return host.error();
        const auto port = workers_.ports().next();
        if (!port) return port.error();
        const std::string name = fmt::format("worker-{}", workers_.count() + 1);
        const std::string directory = fmt::format("{}/{}", directory_->path(), name);
        const std::string address = address_text((*host)->address(), *port);
        places_.push_back({.host = (*host)->address(), .remote = *host});
        WALRUS_RETURN_IF_ERROR(workers_.start(
            workers_.count(), {.name = name,
                               .directory = directory,
                               .data = directory,
                               .place = places_.back(),
                               .arguments = {options.executable, "worker", "--listen", address,
                                             "--token-file", "token"},
                               .config_files = {{"token", options.workers.token}},
                               .programs = {options.executable},
                               .ready_log = "worker listening on"}));
        options.workers.addresses.push_back(address);
    }
    for (std::uint32_t worker = 0; worker < workers_.count(); ++worker)
        WALRUS_RETURN_IF_ERROR(workers_.wait_ready(worker, kWorkerStartTimeoutMs));
    return {};
}

Status HostWorkers::finish(const std::string& bundle) {
    const Status intact = check_hosts_intact(places_);
    for (std::uint32_t worker = 0; worker < workers_.count(); ++worker) {
        workers_.kill(worker);
        const NodeFacts facts = workers_.facts(worker);
        WALRUS_RETURN_IF_ERROR(write_whole_file(fmt::format("{}/logs/{}.log", bundle, facts.name),
                                                read_whole_file(facts.log).value_or("")));
    }
    WALRUS_RETURN_IF_ERROR(intact);
    return release_hosts(places_);
}

}  // namespace walrus::harness
