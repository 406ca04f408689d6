// The directory of a sweep, which holds everything that is needed to resume and to verify it.
//
//   sweep.json                           the plan, without secrets
//   cells/001, cells/002, ...            an ordinary bundle for each cell that has started
//   sweep.csv, report.md, report.html    computed from the plan and the cells' result.json
//   manifest.json                        checksums, written when the command ends
//
// A cell counts once its bundle has a manifest, which the run writes last.
#pragma once

#include <cstddef>
#include <string>

#include "harness/driver/file_descriptor.h"
#include "harness/report/bundle.h"
#include "harness/sweep/sweep_report.h"

namespace walrus::harness {

bool is_sweep_directory(const std::string& directory);

// Creates the directory if necessary, and locks it until the descriptor is closed.  Fails if
// another process has the lock.
Result<FileDescriptor> lock_sweep_directory(const std::string& directory);

// Returns the sweep of `plan`, with the results that `directory` already has.  Writes nothing.
// Fails with kInvalidArgument if the directory has other files, or a sweep with another plan.
Result<Sweep> resume_sweep(const std::string& directory, SweepPlan plan);

// Returns the sweep that is stored in `directory`.
Result<Sweep> read_sweep(const std::string& directory);

// Returns the result of a cell, which is pending unless the cell's bundle is whole.
Result<CellResult> read_cell(const std::string& directory, const SweepPlan& plan,
                             std::size_t index);

// Writes the plan, and removes the manifest because the files are about to change.
Status write_sweep_plan(const std::string& directory, const SweepPlan& plan);
// Writes the CSV and the reports.
Status write_sweep_reports(const std::string& directory, const Sweep& sweep);

// Removes the bundle and the data of an unfinished cell.  It first deletes the topics and groups
// that a killed run has left on an existing cluster, and fails if a topic remains.
Status discard_cell(const SweepCell& cell, const std::string& bundle, const std::string& data);

// Verifies every cell's bundle, and computes the CSV and the reports again.
Result<Verification> verify_sweep(const std::string& directory);

}  // namespace walrus::harness
