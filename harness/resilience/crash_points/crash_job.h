// The child process of a crash point search.  It has its own mounts, which end with it.
//
// Before its answer, the child sends lines that consist of a mark and a CrashSearchResult.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "harness/resilience/crash_points/crash_search.h"
#include "harness/runner/job.h"

namespace walrus::harness {

inline constexpr char kCrashResultMark = '=';  // Intermediate results have kProgressMark.

// The content of ProofOrder::crash_points.
struct CrashOrder {
    CrashSearchLimits limits = {};
    std::uint64_t max_record_bytes = 0;
    std::string output = {};     // The directory that gets a subdirectory for each finding.
    std::string replay = {};     // Such a subdirectory, which is checked instead of a search.
    bool serves_engine = false;  // The job is that of make_engine_subject().
};

void to_json(nlohmann::json& json, const CrashOrder& order);
void from_json(const nlohmann::json& json, CrashOrder& order);
void to_json(nlohmann::json& json, const CrashSearchResult& result);
void from_json(const nlohmann::json& json, CrashSearchResult& result);

Status do_crash_job(const Registry& registry, Job job);

}  // namespace walrus::harness
