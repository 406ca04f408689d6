#include "harness/runner/topic_cleanup.h"

#include <fmt/format.h>

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "harness/driver/external_cluster.h"
#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

// Longer than the driver's own timeouts for connecting and deleting, so that its error is reported.
constexpr std::uint64_t kCleanupTimeoutMs = 120'000;

}  // namespace

void delete_created_topics(const ChildJobs& jobs, const Workspace& workspace, Job job) {
    const std::string address = external_address(scenario_settings(job));
    if (address.empty()) return;
    const auto topics = recorded_topics(job.directory);
    if (!topics) {
        fmt::print(stderr, "walrus-harness: cannot delete this run's topics on {}: {}\n", address,
                   topics.error().message);
        return;
    }
    const std::size_t groups =
        recorded_groups(job.directory).value_or(std::vector<std::string>()).size();
    if (topics->empty() && groups == 0) return;

    const std::string path = workspace.bundle() + "/topics.jsonl";
    const std::string earlier = read_whole_file(path).value_or("");
    const auto list_topics = [&](bool deleted) {
        if (topics->empty()) return;
        std::string text = earlier;
        for (const std::string& topic : *topics) {
            const nlohmann::json entry = {{"system", job.system.name},
                                          {"address", address},
                                          {"topic", topic},
                                          {"deleted", deleted}};
            text += entry.dump() + "\n";
        }
        const Status written = write_whole_file(path, text);
        if (!written) fmt::print(stderr, "walrus-harness: {}\n", written.error().message);
    };
    // List the topics first, because a second signal ends the harness immediately.
    list_topics(false);
    job.kind = JobKind::kDeleteTopics;
    job.journal.clear();
    job.streams = {};
    const auto deleted = jobs.ask(job, workspace.log_path("delete-topics.log"), kCleanupTimeoutMs,
                                  OnSignal::kKeepWaiting);
    if (deleted) {
        list_topics(true);
        return;
    }
    if (topics->empty() || deleted.error().message.find("consumer group") != std::string::npos) {
        // The driver reports an error of a group only after it has deleted the topics.
        list_topics(true);
        fmt::print(
            stderr,
            "walrus-harness: cannot delete the {} consumer group(s) that this run created on "
            "{}: {}; delete them by hand, or let their offsets expire\n",
            groups, address, deleted.error().message);
        return;
    }
    fmt::print(stderr,
               "walrus-harness: cannot delete {} topic(s) that this run created on {}: {}; delete "
               "them by hand, their names are in {}\n",
               topics->size(), address, deleted.error().message, path);
}

}  // namespace walrus::harness
