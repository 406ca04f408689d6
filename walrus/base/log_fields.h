// Structured logging: events with named fields besides their message.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "walrus/base/log.h"

namespace walrus {

struct LogField {
    std::string_view name;   // It must be a plain word.
    std::string_view value;  // It may be any text.
};

// Hands one event with its fields to the sink.  Thread-safe.
void log(LogLevel level, std::string_view message, std::span<const LogField> fields);

// Returns the fields of the event that the sink is handling.  Only a sink may call this.
std::span<const LogField> current_log_fields();

// Returns `msg="..." name="..."`.  No text can end its quotes or the line.
std::string format_logfmt(std::string_view message, std::span<const LogField> fields);

}  // namespace walrus
