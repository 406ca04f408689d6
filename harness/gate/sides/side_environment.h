// The environment variables that affect a build, and their values for one side.
#pragma once

#include <map>
#include <string>

namespace walrus::harness {

using Variables = std::map<std::string, std::string>;

// Asks the shell that runs the builds for the variables that select a toolchain, its flags or its
// output directory.  Variables that are not set are absent.
Variables toolchain_variables();

// Returns the variables that must differ for the side in the directory `place`.  Each side gets its
// own Cargo target directory if `toolchain` names a shared one.
Variables side_variables(const Variables& toolchain, const std::string& place);

// Sets the variables in this process, for the commands that it starts next.  No other thread may
// use the environment meanwhile.
void export_variables(const Variables& variables);

}  // namespace walrus::harness
