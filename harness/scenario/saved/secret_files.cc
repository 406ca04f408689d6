#include "harness/scenario/secret_files.h"

#include <algorithm>
#include <array>
#include <filesystem>

#include "harness/driver/secrets.h"

namespace walrus::harness {
namespace {

// Returns true for the start of a constant, as opposed to a variable, a call or a type.
bool starts_with_literal(std::string_view value) {
    value.remove_prefix(std::min(value.size(), value.find_first_not_of(" \t")));
    if (value.starts_with('"') || value.starts_with('\''))
        return value.size() > 1 && value[1] != value[0] && value[1] != '$' && value[1] != '{';
    const std::string_view word = value.substr(0, value.find_first_of(" \t\r,;"));
    return !word.empty() && word.find_first_of("$()[]{}`") == word.npos && !word.starts_with('=') &&
           !is_secret(word) && word != "None" && word != "null";
}

bool assigns_secret(std::string_view line) {
    for (std::size_t sign = line.find_first_of("=:"); sign != line.npos;
         sign = line.find_first_of("=:")) {
        std::string_view name = line.substr(0, sign);
        name = name.substr(0, name.find_last_not_of(" \t\"'") + 1);
        name.remove_prefix(name.find_last_of(" \t\"',({") + 1);
        line.remove_prefix(sign + 1);
        if (is_secret(name) && starts_with_literal(line)) return true;
    }
    return false;
}

}  // namespace

bool may_hold_secret(const std::string& file_name, std::string_view content) {
    constexpr auto kSecretEndings =
        std::to_array<std::string_view>({".key", ".p12", ".pfx", ".jks", ".keystore", ".keytab",
                                         ".env", ".netrc", ".pgpass", "passwd", "credentials"});
    const std::filesystem::path path(file_name);
    if (std::ranges::any_of(kSecretEndings,
                            [&](auto ending) { return file_name.ends_with(ending); }))
        return true;
    const bool is_script = content.starts_with("#!") || path.extension() == ".py";
    if (!is_script && (is_secret(file_name) || is_secret(path.stem().string()))) return true;
    // The messages and symbols of a compiled program would look like assignments.
    if (content.starts_with("\177ELF")) return false;
    if (content.find("PRIVATE KEY-----") != content.npos) return true;
    while (!content.empty()) {
        const std::string_view line = content.substr(0, content.find('\n'));
        if (assigns_secret(line)) return true;
        content.remove_prefix(std::min(content.size(), line.size() + 1));
    }
    return false;
}

}  // namespace walrus::harness
