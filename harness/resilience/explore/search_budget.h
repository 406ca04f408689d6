// Estimates the options with which an unfinished search would try every kind once.  This code is
// pure.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "harness/cli/prover.h"
#include "harness/resilience/crash_points/crash_search.h"

namespace walrus::harness {

class SearchBudget {
public:
    explicit SearchBudget(const ExploreOptions& limits) : limits_(limits) {}

    // Each of these notes a stage that has ended after `elapsed_ns`.
    void add_crash_points(const CrashSearchResult& result, std::uint64_t elapsed_ns);
    void add_schedules(const CoverageCount& kinds, std::uint64_t runs, std::uint64_t elapsed_ns);

    // Returns true if a stage has left kinds untried.
    bool is_exceeded() const { return is_exceeded_; }
    // Returns options such as "--for 4m --runs 7".
    std::string options() const;
    nlohmann::json json() const;

private:
    std::uint64_t duration_s() const;

    const ExploreOptions& limits_;
    bool is_exceeded_ = false;
    bool shares_time_ = false;  // The crash points take half of --for, however long that is.
    std::uint64_t crash_points_ns_ = 0;
    std::uint64_t schedules_ns_ = 0;
    std::uint64_t states_ = 0;
    std::uint64_t runs_ = 0;
};

}  // namespace walrus::harness
