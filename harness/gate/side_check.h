// Observes one run of each side, and keeps the gate from passing unless each side ran its own code.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "harness/gate/gate_run.h"
#include "harness/gate/sides/file_use.h"

namespace walrus::harness {

// Used by one thread.  `subject` must outlive it.
class SideCheck {
public:
    // `directory` is for temporary files.  Create the check before the first run of a side.
    SideCheck(const GateSubject& subject, const std::string& directory);

    // Starts to observe a run, and returns the words that must precede its commands.
    std::vector<std::string> begin_run();
    // Ends that observation.  It replaces an earlier observation of the same side.
    void end_run(const Build& build);

    // Judges the last run of each side.  `label` names what ran, and `command` is the user's text
    // for it.  If a side used a wrong file, this returns false and replaces all results with the
    // reason.  If the runs could not be observed, it adds a doubt.
    bool judge(const std::string& label, const std::string& command, GateResult& result) const;

private:
    const GateSubject& subject_;
    const std::string traces_;
    const std::int64_t begin_ns_;
    Result<FileObserver> observer_ = Error{Errc::kNotFound, "no run was observed"};
    Result<FileUse> base_ = observer_.error();
    Result<FileUse> head_ = observer_.error();
};

// Adds a doubt or a note if the two names that the user typed lead to the same code.
void check_distinct_sides(const GateSubject& subject, GateResult& result);

// Starts each system whose settings have {side} once on each side, under observation.  Returns
// false if SideCheck::judge() does.
bool check_system_sides(const GateSubject& subject, const std::vector<GateRow>& rows,
                        const Registry& registry, const Workspace& workspace,
                        const GateOptions& options, GateResult& result);

}  // namespace walrus::harness
