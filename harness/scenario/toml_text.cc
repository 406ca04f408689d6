#include "harness/scenario/toml_text.h"

#include <fmt/format.h>

namespace walrus::harness {

std::string toml_string(std::string_view text) {
    std::string quoted = "\"";
    for (const char c : text) {
        const auto code = static_cast<unsigned char>(c);
        if (c == '\n') {
            quoted += "\\n";
            continue;
        }
        if (c == '"' || c == '\\') quoted += '\\';
        quoted += code < ' ' || code == 0x7f ? fmt::format("\\u{:04x}", code) : std::string(1, c);
    }
    return quoted + '"';
}

std::string system_toml(const SystemSpec& system) {
    std::string text = fmt::format("\n[[system]]\nname = {}\ndriver = {}\n",
                                   toml_string(system.name), toml_string(system.driver));
    if (!system.settings.empty()) text += "[system.settings]\n";
    for (const auto& [name, value] : system.settings) {
        const bool is_bare =
            name.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == std::string::npos;
        text += fmt::format("{} = {}\n", is_bare ? name : toml_string(name), toml_string(value));
    }
    return text;
}

}  // namespace walrus::harness
