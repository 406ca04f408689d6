// Who is told how a backup or a restore gets on.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace walrus::client::backup {

struct Observer {
    // Records and bytes so far; often.
    std::function<void(std::uint64_t records, std::uint64_t bytes)> progress = [](std::uint64_t,
                                                                                  std::uint64_t) {};
    // Something that the user should know and that is no error.
    std::function<void(std::string_view text)> note = [](std::string_view) {};
    // Reports something that needs the user's attention, although the operation continues.
    std::function<void(std::string_view text)> warn = [](std::string_view) {};
    // Receives what the result lacks.  It is empty unless the user allows an incomplete result, and
    // is called only through report_omission().
    std::function<void(std::string_view text)> omit = {};
};

}  // namespace walrus::client::backup
