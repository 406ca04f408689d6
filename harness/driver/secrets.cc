#include "harness/driver/secrets.h"

#include <algorithm>
#include <cctype>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kMinSecretBytes = 4;
constexpr std::size_t kMinSecretDigits = 6;
constexpr std::size_t kMinEmbeddedBytes = 8;     // A shorter value matches only a whole word.
constexpr std::size_t kMaxSecretsPerText = 200;  // Sample records can have a token in each line.

// Returns true if the value of this name is the path of a secret, and not the secret.
bool names_location(std::string_view name) {
    for (const char* ending : {"file", "FILE", "path", "PATH", "dir", "DIR", "location"})
        if (name.ends_with(ending)) return true;
    return false;
}

// Replaces the parts, which are views of `text` and can overlap.
std::string with_masked_parts(std::string_view text, std::vector<std::string_view> parts) {
    std::ranges::sort(parts, {}, [](std::string_view part) { return part.data(); });
    std::string masked;
    std::size_t done = 0;
    for (const std::string_view part : parts) {
        const auto begin = static_cast<std::size_t>(part.data() - text.data());
        if (begin >= done) masked.append(text.substr(done, begin - done)).append(kMaskedSecret);
        done = std::max(done, begin + part.size());
    }
    return masked.append(text.substr(done));
}

}  // namespace

void SecretValues::add(std::string_view value) {
    const bool is_number = value.find_first_not_of("0123456789") == value.npos;
    if (value.size() < (is_number ? kMinSecretDigits : kMinSecretBytes) ||
        kMaskedSecret.find(value) != value.npos || !values_.emplace(value).second)
        return;
    // A log can have the value as a JSON string.
    std::string escaped;
    for (const char c : value) escaped.append(c == '"' || c == '\\' ? "\\" : "").push_back(c);
    values_.insert(std::move(escaped));
    // The value can include what follows the secret, as in "password=x;host=y".
    add(value.substr(0, value.find_first_of(",;&}")));
    for (std::size_t end = value.find('\n'); end != value.npos; end = value.find('\n')) {
        add(value.substr(0, end));
        value.remove_prefix(end + 1);
    }
}

void SecretValues::add_setting(std::string_view name, std::string_view value) {
    if (is_secret(name, value) && !names_location(name)) add(value);
    add_text(value);
}

void SecretValues::add_settings(const Settings& settings) {
    for (const auto& [name, value] : settings) add_setting(name, value);
}

bool SecretValues::add_text(std::string_view text, SecretSyntax syntax) {
    std::vector<FoundSecret> found = find_secrets(text, syntax);
    found.resize(std::min(found.size(), kMaxSecretsPerText));
    for (const FoundSecret& each : found)
        if (!names_location(each.name)) add(each.value);
    return !found.empty();
}

std::vector<std::string_view> SecretValues::occurrences(std::string_view text) const {
    const auto is_in_word = [&](std::size_t position) {
        return position < text.size() &&
               std::isalnum(static_cast<unsigned char>(text[position])) != 0;
    };
    std::vector<std::string_view> parts;
    for (const std::string& value : values_) {
        for (std::size_t at = text.find(value); at != text.npos; at = text.find(value, at + 1)) {
            if (value.size() >= kMinEmbeddedBytes ||
                ((at == 0 || !is_in_word(at - 1)) && !is_in_word(at + value.size())))
                parts.push_back(text.substr(at, value.size()));
        }
    }
    return parts;
}

std::string SecretValues::mask(std::string_view text) const {
    return with_masked_parts(text, occurrences(text));
}

std::string SecretValues::mask_setting(std::string_view name, std::string_view value) const {
    if (is_secret(name, value)) return std::string(kMaskedSecret);
    // The harness chooses this value, so the user could not supply it again.
    if (name.ends_with("driver_dir")) return std::string(value);
    std::vector<std::string_view> parts = occurrences(value);
    for (const FoundSecret& each : find_secrets(value, SecretSyntax::kData))
        parts.push_back(each.value);
    return with_masked_parts(value, std::move(parts));
}

Status SecretValues::mask_files(const std::string& directory) const {
    if (empty()) return {};
    for (const auto& [path, size] : files_below(directory)) {
        const auto text = read_whole_file(path);
        if (!text) return text.error();
        if (occur_in(*text)) WALRUS_RETURN_IF_ERROR(write_whole_file(path, mask(*text)));
    }
    return {};
}

Settings mask_secrets(Settings settings) {
    SecretValues secrets;
    secrets.add_settings(settings);
    for (auto& [name, value] : settings) value = secrets.mask_setting(name, value);
    return settings;
}

std::string mask_secret_argument(const std::string& word) {
    const std::vector<FoundSecret> found = find_secrets(word, SecretSyntax::kData);
    if (found.empty()) return word;
    return std::string(word.data(), found.front().value.data()).append(kMaskedSecret);
}

}  // namespace walrus::harness
