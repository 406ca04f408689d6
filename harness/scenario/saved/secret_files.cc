#include "harness/scenario/secret_files.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <sstream>

#include "harness/scenario/script_references.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kMaxPasswordFileBytes = 4'096;

SecretSyntax syntax_of_file(const std::filesystem::path& path, std::string_view content) {
    constexpr auto kSourceEndings = std::to_array<std::string_view>(
        {".c", ".cc", ".cpp", ".h", ".go", ".java", ".rs", ".lua", ".pl"});
    const ScriptLanguage language = script_language(path, content);
    if (language == ScriptLanguage::kShell) return SecretSyntax::kShell;
    return language != ScriptLanguage::kNone ||
                   std::ranges::count(kSourceEndings, path.extension().string()) > 0
               ? SecretSyntax::kCode
               : SecretSyntax::kData;
}

// Adds each line that is one word, as in a password file, and the last field of one like .pgpass.
void add_bare_secrets(std::string_view content, SecretValues& secrets) {
    std::istringstream lines(std::string(content.substr(0, kMaxPasswordFileBytes)));
    const bool is_one_line = content.find('\n') >= content.size() - 1;
    for (std::string line; std::getline(lines, line);) {
        if (line.ends_with('\r')) line.pop_back();
        if (!is_one_line && (line.find_first_of(" \t[=") < line.find_last_not_of('='))) continue;
        secrets.add(line);
        secrets.add(line.substr(line.rfind(':') + 1));
    }
}

}  // namespace

bool collect_file_secrets(const std::string& path, std::string_view content, SecretValues& secrets,
                          bool is_named_secret) {
    constexpr auto kSecretEndings = std::to_array<std::string_view>(
        {".key", ".p12", ".pfx", ".jks", ".keystore", ".keytab", ".env", "netrc"});
    const std::filesystem::path file(path);
    const SecretSyntax syntax = syntax_of_file(file, content);
    const bool has_secret_name =
        is_named_secret ||
        std::ranges::any_of(kSecretEndings, [&](auto ending) { return path.ends_with(ending); }) ||
        (syntax == SecretSyntax::kData &&
         (is_secret(file.filename().string()) || is_secret(file.stem().string())));
    // The messages of a compiled program and the examples of a library would look like secrets.
    if (content.starts_with("\177ELF") || is_in_node_modules(file)) return has_secret_name;
    if (secrets.add_text(content, syntax)) return true;
    if (has_secret_name && content.find('\0') == content.npos) add_bare_secrets(content, secrets);
    return has_secret_name;
}

}  // namespace walrus::harness
