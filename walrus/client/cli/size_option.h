// Lets an option that counts bytes take a unit.
#pragma once

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <string>

#include "walrus/base/amount.h"

namespace walrus::client {

// Returns a transformer that replaces a size such as "20MB" with its number of bytes.
inline CLI::Validator decimal_size() {
    const auto convert = [](std::string& text) -> std::string {
        const auto bytes = parse_size_bytes(text, SizeBase::kDecimal);
        if (!bytes) return fmt::format("\"{}\" is not a size such as 4096, 20MB or 10MiB", text);
        text = std::to_string(*bytes);
        return "";
    };
    return {convert, "SIZE"};
}

}  // namespace walrus::client
