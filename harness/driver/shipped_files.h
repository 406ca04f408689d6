// Files that came with this program, wherever it was installed.
#pragma once

#include <string>
#include <string_view>

namespace walrus::harness {

// Returns true if `path` is an executable regular file.
bool is_program(const std::string& path);
// Returns the first such program in `path`, whose directories are separated by colons, or "".
std::string find_program(std::string_view name, std::string_view path);

// The program `name`: beside this one (or in libexec/walrus, for those that only this one starts),
// else `built`, where the build put it, else on `path`, as PATH is written.  If it is nowhere:
// `built`, for the message.
std::string find_shipped_program(std::string_view name, const std::string& built,
                                 std::string_view path);

// `path`, or what lies at it in share/walrus when nothing does here: "scenarios/gate.toml" works
// everywhere.
std::string find_shipped_file(const std::string& path);

}  // namespace walrus::harness
