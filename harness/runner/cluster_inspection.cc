#include "harness/runner/cluster_inspection.h"

#include <stdlib.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/runner/child_jobs.h"

namespace walrus::harness {

Result<TopicFacts> inspect_cluster(const std::string& executable, const SystemSpec& system,
                                   const std::string& topic) {
    constexpr std::uint64_t kInspectionTimeoutMs = 180'000;
    std::error_code error;
    Job job;
    job.kind = JobKind::kInspect;
    job.system = system;
    job.row.workload.stream = {.partitions = 1, .topic = topic, .payload_file = ""};
    // The random name of the directory becomes part of the topic's name.
    job.directory = std::filesystem::temp_directory_path(error) / "defaults-XXXXXX";
    if (::mkdtemp(job.directory.data()) == nullptr) return os_error("create", job.directory, errno);
    // A signal does not end the wait, so that the child can delete its topic.
    const auto answer =
        ChildJobs(executable)
            .ask(job, job.directory + "/inspect.log", kInspectionTimeoutMs, OnSignal::kKeepWaiting);
    std::filesystem::remove_all(job.directory, error);
    if (!answer) return answer.error();
    return answer->topic;
}

}  // namespace walrus::harness
