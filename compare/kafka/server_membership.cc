// Members of a cluster of walrusd that go, and others that come: what its operators do over HTTP.
#include <fmt/format.h>

#include <filesystem>

#include "compare/kafka/cluster_view.h"
#include "compare/kafka/server_group.h"
#include "compare/kafka/wait_until.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/process_tree.h"
#include "harness/hosts/remote_host.h"

namespace walrus::compare {
namespace {

namespace fs = std::filesystem;

// Every copy has to be elsewhere first, and the others may have to find a controller.
constexpr std::uint64_t kRemoveNs = 60'000'000'000;
constexpr std::uint64_t kEndNs = 20'000'000'000;

bool is_paused(const harness::NodeFacts& node) {
    if (node.remote) return node.remote->thread_states().value_or("").starts_with('T');
    return harness::process_state(node.pid) == 'T';
}

}  // namespace

Result<std::string> ServerGroup::remove(std::uint32_t node) {
    const std::uint32_t id = id_of(node);
    const std::string path = fmt::format("/v1/nodes/{}/remove", id);
    Result<std::string> answer = Error{Errc::kTimeout, "no other broker is running"};
    // Not done yet is an answer, too, and asking again waits for it.
    const bool removed = wait_until(kRemoveNs, [&] {
        for (std::uint32_t other = 0; other < count(); ++other) {
            if (other == node || !runs(other)) continue;
            answer = ask_operation(admin_of(other), path);
            if (!answer) continue;
            helper_ = other;
            return true;
        }
        return false;
    });
    if (!removed) return answer;
    if (!wait_until(kEndNs, [&] { return !runs(node); })) {
        return Error{Errc::kTimeout,
                     fmt::format("node {} was removed, and still runs as n{}", id, node + 1)};
    }
    return answer;
}

// Each broker responds from its own metadata, which can be stale.  After the kill of the
// controller, only the removed broker may know of the removal.  So every broker is asked, and one
// that knows of the removal decides.
bool ServerGroup::is_leaving(std::uint32_t node) const {
    const std::uint32_t id = id_of(node);
    bool is_unfinished = false;
    for (std::uint32_t i = 0; i < count(); ++i) {
        const std::uint32_t asked = (node + 1 + i) % count();
        if (!runs(asked) || is_paused(nodes_.facts(asked))) continue;
        const auto state = ask_broker_state(admin_of(asked), id);
        if (state ? *state == "removed" : state.error().code == Errc::kNotFound) return false;
        // A leaving broker that is killed is reported as down instead of draining.
        if (!state || *state == "live") continue;
        if (asked == node) return true;  // It is the last broker that is asked.
        is_unfinished = true;
    }
    // A broker stops responding as soon as it learns of its removal.
    const auto has_logged_removal = [&] {
        const std::string log = harness::read_whole_file(nodes_.facts(node).log).value_or("");
        return log.find(fmt::format("broker {} was removed from the cluster", id)) !=
               std::string::npos;
    };
    return is_unfinished && !has_logged_removal();
}

Result<std::string> ServerGroup::join(std::uint32_t node) {
    nodes_.kill(node);
    ServerSpec& spec = servers_[node];
    if (spec.place.remote) WALRUS_RETURN_IF_ERROR(spec.place.remote->empty_directory(spec.data));
    std::error_code error;
    for (const std::string& data : spec.data_directories()) {
        for (const auto& entry : fs::directory_iterator(data, error)) {
            fs::remove_all(entry.path(), error);
        }
        if (error) return Error{Errc::kIo, fmt::format("empty {}: {}", data, error.message())};
    }
    {
        const std::lock_guard lock(mutex_);
        spec.id = ++last_id_;  // Ids are never used again.
    }
    choose_entry(node);
    if (const std::uint32_t helper = helper_; runs(helper)) spec.join = spec.members[helper];
    WALRUS_RETURN_IF_ERROR(launch(node));
    return fmt::format("joins as node {} through {}", spec.id, spec.join);
}

Result<std::string> ServerGroup::await_whole(std::uint32_t node, std::uint64_t timeout_ms) {
    const std::uint32_t id = id_of(node);
    Result<std::string> missing = std::string("no broker was queried");
    const bool whole = wait_until(timeout_ms * 1'000'000, [&] {
        missing = ask_what_is_missing(admin_of(node), id);
        return missing && missing->empty();
    });
    if (whole) return fmt::format("node {} is a voter, and every segment is fully replicated", id);
    return Error{Errc::kTimeout, missing ? *missing : missing.error().message};
}

}  // namespace walrus::compare
