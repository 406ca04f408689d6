#include "harness/resilience/node_health.h"

#include <fmt/format.h>
#include <sys/wait.h>

#include <csignal>
#include <cstring>

#include "harness/resilience/fault/process_control.h"

namespace walrus::harness {

void NodeHealth::check_exits(const std::set<std::uint32_t>& exempt) {
    for (std::uint32_t node = 0; nodes_ != nullptr && node < nodes_->count(); ++node) {
        if (exempt.contains(node)) continue;
        const NodeFacts facts = nodes_->facts(node);
        if (damaged_.contains(node) || !has_exited(node) || !down_.insert(facts.name).second)
            continue;
        history_.crash(fmt::format("{} ({}) exited unexpectedly", facts.name, process_name(facts)));
        has_failure_ = true;
    }
}

void NodeHealth::check_shutdown(std::uint32_t node) {
    const NodeFacts facts = nodes_->facts(node);
    siginfo_t end{};
    ::waitid(P_PID, static_cast<id_t>(facts.pid), &end, WEXITED | WNOHANG | WNOWAIT);
    // A shell or another wrapper reports a signal as 128 plus its number.
    int signal = end.si_code == CLD_EXITED ? end.si_status - 128 : end.si_status;
    if (const auto status = nodes_->collected_status(node)) {
        signal = WIFEXITED(*status) ? WEXITSTATUS(*status) - 128 : WTERMSIG(*status);
    }
    if (!std::set{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV}.contains(signal)) return;
    history_.crash(
        fmt::format("{} died of SIG{} during its shutdown", facts.name, ::sigabbrev_np(signal)));
    has_failure_ = true;
}

void NodeHealth::restart_failed(std::uint32_t node, const Error& error) {
    if (may_refuse_) return;
    const std::string name = nodes_->facts(node).name;
    // Go spells the text of EOPNOTSUPP in lower case.
    const bool met_missing_call =
        has_faulty_disk_ && error.message.find("peration not supported") != std::string::npos;
    if (has_exited(node) && met_missing_call) {
        history_.note(fmt::format(
            "{} probably exited because the faulty disk supports neither O_TMPFILE nor extended "
            "attributes; turn off their use in the system: {}",
            name, error.message));
        has_failure_ = true;
    } else if (has_exited(node)) {
        history_.crash(name + kExitedInRecovery + error.message);
        has_failure_ = true;
    } else if (error.code == Errc::kTimeout) {
        history_.stall(fmt::format("{} did not finish its recovery: {}", name, error.message));
        has_failure_ = true;
    }
}

bool NodeHealth::have_all_exited() const {
    if (nodes_ == nullptr) return false;
    for (std::uint32_t node = 0; node < nodes_->count(); ++node) {
        if (!has_exited(node)) return false;
    }
    return nodes_->count() > 0;
}

bool NodeHealth::has_exited(std::uint32_t node) const {
    const char state = process_state(nodes_->facts(node).pid);
    return state == 0 || state == 'Z' || state == 'X';
}

}  // namespace walrus::harness
