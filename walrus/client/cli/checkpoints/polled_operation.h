// Waits for the admin API's operations that can outlast a request.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "walrus/client/cli/print.h"

namespace walrus::client {

// Polls the operation that `started` is the first response of, and returns its result.  A terminal
// shows `activity` with the progress.  kTimeout: there was no progress for a minute, or for
// --timeout if that is longer.  kClosed: the operation was interrupted, or the broker has lost it.
Result<Json> await_operation(const Context& context, Result<HttpAnswer> started,
                             std::string_view activity);
// Prints an error of await_operation(), and returns the exit code.
ExitCode fail_operation(const Context& context, const Error& error);

// Returns a field that counts bytes as "1.5 MiB".
std::string mebibytes_text(const Json& json, const char* field);
// Returns the age of a wall time as "90 s", "5 min", "3 h" or "4 d".
std::string age_text(std::uint64_t time_ms);

}  // namespace walrus::client
