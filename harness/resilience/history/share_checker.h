// Checks the share groups of a history.  Pure.
//
// For each group, these rules must hold:
//   - no poll that began after the confirmation of a record's ACCEPT returns that record;
//   - before the first fault, no record is delivered twice;
//   - every acknowledged record of the final log is delivered and finished.
//
// A record is finished if its ACCEPT was confirmed.  If the outcome of an ACCEPT is unknown, or the
// record reached the delivery limit, the coordinator's last report must show it as finished.
#pragma once

#include "harness/resilience/history/history.h"
#include "harness/resilience/history/history_checker.h"

namespace walrus::harness {

// Adds the anomalies redelivery, unseen and unfinished, and the groups' figures, to the verdict.
// judge_history() calls it, and checks the contents of the records itself.
void check_share_groups(const History& history, HistoryVerdict& verdict);

}  // namespace walrus::harness
