// Small programs that this process runs and waits for: ip, nft.
#pragma once

#include <string>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

// Runs the program, found in the usual places, in the calling thread's namespaces, with `input` on
// its standard input; returns its standard output.  kUnsupported: it is not installed; kIo: it
// failed, with what it said.
Result<std::string> run_program(const std::vector<std::string>& arguments,
                                const std::string& input = "");
// The path of a program in the usual places for tools of the system; kUnsupported: none.
Result<std::string> find_tool(const std::string& name);

}  // namespace walrus::harness
