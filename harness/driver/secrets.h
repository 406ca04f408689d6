// Keeps passwords and private keys out of bundles, reports and messages.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/driver.h"
#include "harness/driver/secret_patterns.h"

namespace walrus::harness {

inline constexpr std::string_view kMaskedSecret = "[hidden]";
// A driver keeps the keys and passwords that it creates in this directory, below its own.
inline constexpr const char* kCredentialsDirectory = "credentials";

// Collects the secrets of a run, so that a value that was recognised in one place is also masked
// where nothing marks it as a secret, such as in a log.
class SecretValues {
public:
    // Adds a value, unless it is so short that it would match unrelated text.
    void add(std::string_view value);
    void add_setting(std::string_view name, std::string_view value);
    void add_settings(const Settings& settings);
    // Adds the secrets that find_secrets() recognises.  Returns true if there are any.
    bool add_text(std::string_view text, SecretSyntax syntax = SecretSyntax::kData);

    bool empty() const { return values_.empty(); }
    bool occur_in(std::string_view text) const { return !occurrences(text).empty(); }
    // Returns the text with kMaskedSecret in place of each collected value.
    std::string mask(std::string_view text) const;
    // Masks the collected values, and also the secrets that the setting itself reveals.
    std::string mask_setting(std::string_view name, std::string_view value) const;
    // Masks the collected values in each file below `directory`.
    Status mask_files(const std::string& directory) const;

private:
    std::vector<std::string_view> occurrences(std::string_view text) const;

    std::set<std::string> values_;
};

// Returns `settings` with kMaskedSecret in place of every secret.
Settings mask_secrets(Settings settings);

// Masks a command, or one word of it such as "sasl.password=x".  Everything from the first secret
// on is replaced, because the word no longer has the quotes that showed where the secret ends.
std::string mask_secret_argument(const std::string& word);

}  // namespace walrus::harness
