// Recognises passwords, tokens and private keys in settings, commands and files.  These functions
// are pure.  harness/docs/replay.md lists the patterns for users.
#pragma once

#include <string_view>
#include <vector>

namespace walrus::harness {

// Decides which words are literal values, as opposed to variables.
enum class SecretSyntax {
    kData,   // A setting, a command or a configuration file.
    kShell,  // A shell script.
    kCode,   // The source of a program, where only a string can be a secret.
};

// Both members are views of the text that was searched.
struct FoundSecret {
    std::string_view name;  // It is empty for a secret without a name, such as one in a URL.
    std::string_view value;
};

// Returns true if a setting, option, variable or file of this name holds a secret.
bool is_secret(std::string_view name);

// Returns true if the name is that of a secret, and the value is not a switch such as "required".
bool is_secret(std::string_view name, std::string_view value);

// Returns the secrets in `text`, in the order of their first characters.  They can overlap.
std::vector<FoundSecret> find_secrets(std::string_view text, SecretSyntax syntax);

}  // namespace walrus::harness
