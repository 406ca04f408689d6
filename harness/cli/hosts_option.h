// The option --hosts of `run`: its checks, and the workers that it starts.
#pragma once

#include <memory>
#include <string>

#include "harness/driver/scratch_directory.h"
#include "harness/hosts/remote_support.h"
#include "harness/launch/node_group.h"
#include "harness/runner/runner.h"

namespace walrus::harness {

// Fails if the hosts file is invalid, or if the scenario cannot run on its hosts.  It succeeds if
// `hosts_file` is "".
template <class AnyScenario>
Status check_hosts_option(const std::string& hosts_file, const AnyScenario& scenario) {
    if (hosts_file.empty()) return {};
    const auto hosts = load_hosts_file(hosts_file);
    return hosts ? check_runs_on(*hosts, scenario) : hosts.error();
}

// One `walrus-harness worker` on each [[worker]] host.  The workers end with this object, and with
// the thread that started them.
class HostWorkers {
public:
    // Starts the workers of `options.hosts_file`, if there is one, and adds them to `options`.
    Status start(RunOptions& options);
    // Writes the workers' logs into the bundle, and removes the workers from their hosts.  Fails if
    // the connection to one of the hosts was lost.
    Status finish(const std::string& bundle);

private:
    std::unique_ptr<ScratchDirectory> directory_;  // It holds the token and the logs.
    std::vector<NodePlace> places_;
    NodeGroup workers_;
};

}  // namespace walrus::harness
