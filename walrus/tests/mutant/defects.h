// The deliberate defects that walrusd-mutant can be started with, by name.
#pragma once

#include <span>
#include <string_view>

namespace walrus::node {

struct KnownDefect {
    std::string_view name;
    void (*switch_on)();
};

std::span<const KnownDefect> known_defects();

}  // namespace walrus::node
