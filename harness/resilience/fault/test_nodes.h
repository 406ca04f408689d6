// Nodes that are child processes of a test, so that faults have real processes to act on.
#pragma once

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <string>
#include <utility>
#include <vector>

#include "harness/driver/nodes.h"

namespace walrus::harness {

class ForkedNodes : public Nodes {
public:
    // `data` has the data directory of each node.
    explicit ForkedNodes(std::vector<std::string> data)
        : data_(std::move(data)), pids_(data_.size()) {}
    ~ForkedNodes() override {
        for (std::uint32_t node = 0; node < pids_.size(); ++node) end(node);
    }

    std::uint32_t count() const final { return static_cast<std::uint32_t>(pids_.size()); }
    NodeFacts facts(std::uint32_t node) const final {
        return {.name = "n" + std::to_string(node + 1),
                .pid = pids_[node],
                .data = data_[node],
                .log = "",
                .address = "nowhere"};
    }
    Result<std::vector<std::uint32_t>> find(Role) final { return std::vector<std::uint32_t>{0}; }
    Result<std::unique_ptr<Reader>> reader(std::uint32_t, std::uint32_t) final {
        return Error{Errc::kUnsupported, "the node serves no records"};
    }

protected:
    // Replaces the node's process with a new one, which calls `live` and then sleeps.
    Status fork_node(
        std::uint32_t node, const std::function<void()>& live = [] {}) {
        end(node);
        pids_[node] = ::fork();
        if (pids_[node] != 0) return {};
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        // The kernel resumes the stopped members of a process group that becomes orphaned.  That
        // can happen to the group of the test runner whenever another test's supervised process
        // exits.
        ::setpgid(0, 0);
        live();
        for (;;) ::pause();
    }

    // Kills the node's process and waits for it.
    void end(std::uint32_t node) {
        if (pids_[node] == 0) return;
        ::kill(pids_[node], SIGKILL);
        ::waitpid(std::exchange(pids_[node], 0), nullptr, 0);
    }

private:
    const std::vector<std::string> data_;
    std::vector<pid_t> pids_;
};

}  // namespace walrus::harness
