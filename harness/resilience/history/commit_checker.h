// Checks that consumer groups keep the offset commits that the broker confirmed.  Pure.
#pragma once

#include "harness/resilience/history/history_checker.h"

namespace walrus::harness {

// Adds lost-commit and phantom-commit to the verdict.  A group's position is observed at the first
// record of each assignment, and in the stored offsets at the end.  The position must not be below
// the last commit that was confirmed earlier, unless a fault exceeded the durability class.  A
// member that resumes too high passes over a record, which GroupDeliveries reports.
void check_commits(const History& history, HistoryVerdict& verdict);

}  // namespace walrus::harness
