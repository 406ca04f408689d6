// What was measured about the gate's own errors, kept beside the built programs.
#pragma once

#include <map>
#include <string>

#include "harness/gate/calibration.h"
#include "harness/gate/gate_row.h"
#include "walrus/base/result.h"

namespace walrus::harness {

struct KnownErrors {
    Calibration rates;
    CalibrationPairs pairs;  // What they come from; calibrating again adds to it.

    // There were pairs enough for the rates.
    bool say_something() const { return rates.pairs > 0; }
};

// By workload_key(): a row whose workload has changed is uncalibrated.
using Calibrations = std::map<std::string, KnownErrors>;

std::string workload_key(const GateRow& row);

// Adds the measured pairs to `known`, and computes its rates again.  Returns "", or the reason why
// the pairs are not enough yet.
std::string add_calibration(KnownErrors& known, const CalibrationPairs& measured, double bar,
                            const SessionRules& rules, Random& random);

// Empty when there is no such file yet.  kCorruption: it is none of ours.
Result<Calibrations> read_calibrations(const std::string& path);
// Puts the file in its place as a whole.
Status write_calibrations(const std::string& path, const Calibrations& calibrations);

}  // namespace walrus::harness
