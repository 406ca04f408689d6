#include "harness/gate/sides/side_environment.h"

#include <fmt/format.h>

#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "harness/driver/program.h"

namespace walrus::harness {
namespace {

// Prints each name and each value, followed by a zero byte.
constexpr const char* kPrintToolchain = R"(
for name in CC CXX CFLAGS CXXFLAGS CPPFLAGS LDFLAGS CMAKE_BUILD_TYPE RUSTFLAGS RUSTUP_TOOLCHAIN \
        CARGO_TARGET_DIR CARGO_BUILD_TARGET_DIR CARGO_BUILD_BUILD_DIR GOFLAGS GOAMD64 GOBIN \
        GOTOOLCHAIN CGO_ENABLED JAVA_HOME NODE_ENV VIRTUAL_ENV; do
    eval "value=\${$name-}"
    [ -z "$value" ] || printf '%s\0%s\0' "$name" "$value"
done
)";

}  // namespace

Variables toolchain_variables() {
    std::istringstream text(run_program({"sh", "-c", kPrintToolchain}).value_or(""));
    Variables variables;
    for (std::string name; std::getline(text, name, '\0');)
        std::getline(text, variables[name], '\0');
    return variables;
}

Variables side_variables(const Variables& toolchain, const std::string& place) {
    Variables variables;
    std::error_code error;
    if (std::filesystem::is_regular_file(place, error)) return variables;
    for (const auto& [name, directory] : toolchain) {
        if (!name.starts_with("CARGO_")) continue;
        const bool is_inside = !directory.starts_with('/') && !directory.starts_with("..");
        variables[name] = fmt::format("{}/{}", place, is_inside ? directory : "target");
    }
    return variables;
}

void export_variables(const Variables& variables) {
    for (const auto& [name, value] : variables) ::setenv(name.c_str(), value.c_str(), 1);
}

}  // namespace walrus::harness
