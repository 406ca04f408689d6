#include "harness/driver/secrets.h"

#include <algorithm>
#include <array>
#include <cctype>

namespace walrus::harness {

bool is_secret(std::string_view name) {
    constexpr std::array<std::string_view, 9> kParts = {"password",
                                                        "passphrase",
                                                        "secret",
                                                        "jaas.config",
                                                        "key.pem",
                                                        "ssl.keystore.key",
                                                        "oauthbearer.config",
                                                        "basic.auth.user.info",
                                                        "private.key"};
    std::string lower(name);
    for (char& c : lower) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    return lower.ends_with("token") || std::ranges::any_of(kParts, [&](std::string_view part) {
               return lower.find(part) != std::string::npos;
           });
}

Settings mask_secrets(Settings settings) {
    for (auto& [name, value] : settings) {
        value = is_secret(name) ? std::string(kMaskedSecret) : mask_secret_argument(value);
    }
    return settings;
}

std::string mask_secret_argument(const std::string& word) {
    std::size_t name_begin = 0;
    for (std::size_t equals = word.find('='); equals != std::string::npos;
         equals = word.find('=', name_begin)) {
        std::string_view name = std::string_view(word).substr(name_begin, equals - name_begin);
        name = name.substr(0, name.find_last_not_of(" \"'") + 1);
        name.remove_prefix(name.find_last_of(" ,") + 1);
        if (is_secret(name)) return word.substr(0, equals + 1) + std::string(kMaskedSecret);
        name_begin = equals + 1;
    }
    return word;
}

}  // namespace walrus::harness
