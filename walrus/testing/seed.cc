#include "walrus/testing/seed.h"

#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "walrus/base/random.h"

namespace walrus::testing {
namespace {

// A mistyped replay must not pass with other numbers.
[[noreturn]] void reject_variable(const char* variable) {
    std::fprintf(stderr, "cannot read %s='%s': a number is expected\n", variable,
                 std::getenv(variable));
    std::_Exit(2);
}

std::uint64_t choose() {
    const std::uint64_t seed = test_number("WALRUS_SEED", SystemRandom().next());
    std::fprintf(stderr, "WALRUS_SEED=%" PRIu64 "\n", seed);
    return seed;
}

}  // namespace

std::uint64_t test_seed() {
    static const std::uint64_t seed = choose();
    return seed;
}

// A variable with the value 0 counts as not set.
bool test_switch(const char* variable) {
    const char* given = std::getenv(variable);
    return given != nullptr && std::strcmp(given, "0") != 0;
}

std::uint64_t test_number(const char* variable, std::uint64_t otherwise) {
    const char* given = std::getenv(variable);
    if (given == nullptr) return otherwise;
    char* end = nullptr;
    const std::uint64_t number = std::strtoull(given, &end, 0);
    if (*end != '\0' || *given == '-') reject_variable(variable);
    return number;
}

std::optional<std::vector<std::uint32_t>> test_numbers(const char* variable) {
    const char* given = std::getenv(variable);
    if (given == nullptr) return {};
    std::vector<std::uint32_t> numbers;
    while (*given != '\0') {
        char* end = nullptr;
        const unsigned long number = std::strtoul(given, &end, 10);
        if (end == given) reject_variable(variable);
        numbers.push_back(static_cast<std::uint32_t>(number));
        given = *end == ',' ? end + 1 : end;
    }
    return numbers;
}

}  // namespace walrus::testing
