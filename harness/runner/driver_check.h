// Tests that a driver does what the harness relies on, so that its mistakes are not later taken for
// faults of the system.
#pragma once

#include <functional>
#include <string>

#include "harness/driver/driver.h"

namespace walrus::harness {

// Receives the name of each step, with what was seen or why the step failed.
using DriverStepSink = std::function<void(const std::string&, const Result<std::string>&)>;

// Runs the system in `directory`, and stops at the first step that fails.  Returns that step's
// error.
Status check_driver(const Driver& driver, const Settings& settings, const std::string& directory,
                    const DriverStepSink& on_step);

}  // namespace walrus::harness
