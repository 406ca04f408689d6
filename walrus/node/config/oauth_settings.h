// The settings of SASL/OAUTHBEARER.
#pragma once

#include <string>
#include <vector>

#include "walrus/node/config/config.h"
#include "walrus/oauth/token_verifier.h"

namespace walrus::node {

std::vector<Setting> oauth_settings();
// Adds a line for each contradiction among the settings.
void check_oauth_settings(const Config& config, std::vector<std::string>& problems);

oauth::TokenRules token_rules(const OAuthConfig& config);
// Returns nothing if OAUTHBEARER is off.
std::vector<oauth::KeySource> key_sources(const OAuthConfig& config);
// Fetches the keys, and returns a warning for each source that has none.  It blocks.
std::vector<std::string> check_key_sources(const OAuthConfig& config);

}  // namespace walrus::node
