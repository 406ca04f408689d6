// `gate --profile`: profiles both sides after the verdict, and reports the functions that grew.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "harness/gate/command/benchmark_output.h"
#include "harness/gate/gate_run.h"
#include "harness/profile/profile_report.h"

namespace walrus::harness {

class GateProfile {
public:
    // Profiles `commands`, or the scenario's rows if there are none.  Adds the result to gate.json
    // and comment.md in `options.out`, and writes profile.html and the stacks there.  A failure is
    // only reported, because a profile must not change the verdict.
    static GateProfile take(const GateSubject& subject, const std::vector<std::string>& commands,
                            OutputFormat format, const Registry& registry,
                            const GateOptions& options, const GateResult& result);

    // Returns the lines for the terminal.  They are empty if no profile was asked for.
    const std::string& text() const { return text_; }
    // Returns the gate's JSON document with the key "profiles", if a profile was asked for.
    nlohmann::json added_to(nlohmann::json document) const;

private:
    // Writes the files of the profiles, and extends those of the gate.
    Status save(const std::string& out, const ReportAppendix& report) const;

    std::vector<ProfilePair> pairs_;
    std::string text_;
};

}  // namespace walrus::harness
