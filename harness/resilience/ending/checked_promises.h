// Lists the promises that a run checked, and those that it did not check.  Pure.
#pragma once

#include <string>
#include <vector>

#include "harness/resilience/history/history_checker.h"

namespace walrus::harness {

struct PromiseCheck {
    std::string name = {};  // The key in result.json.
    std::string title = {};
    bool is_checked = false;  // A checked promise may have been broken.  The anomalies say so.
    std::string detail = {};  // The extent of the check, or why there was none.
};

// Returns the same promises in the same order for every run, but none before rules 4.
std::vector<PromiseCheck> checked_promises(const History& history, const HistoryVerdict& verdict);

// Returns the lines about the final crash and the promises for a terminal.
std::string promises_text(const History& history, const HistoryVerdict& verdict);

}  // namespace walrus::harness
