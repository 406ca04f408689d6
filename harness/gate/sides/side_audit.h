// Decides from the files that the sides used whether each side ran its own code.
//
// The sides may share tools, downloaded dependencies, caches and inputs.  They may not share a file
// that stands in for a file in which they differ.  ci-gate.md lists the rules for users.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "harness/gate/sides/file_use.h"

namespace walrus::harness {

// All paths in this file are absolute, and have no symbolic links.
struct ObservedSide {
    std::string place;   // What {side} stands for.
    std::string folder;  // The directory of its build in the cache, or "" if the user supplied it.
    std::optional<FileUse> build;
    FileUse run;
};

struct AuditInput {
    ObservedSide base;
    ObservedSide head;
    std::string checkout;  // The user's Git checkout, or "".
    std::string cache;
    std::string harness;  // This program.
    std::string command;  // The user's command or settings.  The paths in it are deliberate.
    std::vector<Period> earlier_steps;  // The builds and rejected runs that used the cache.
    Period measuring;                   // From the end of the builds until now.
};

struct AuditResult {
    std::string wrong_file = {};  // Says which side used which wrong file, and what to do.
    std::string doubt = {};       // Says why the observation cannot show which code ran.
    bool used_same_files = false;
};

AuditResult audit_sides(const AuditInput& input);

}  // namespace walrus::harness
