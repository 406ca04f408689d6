// Lets librdkafka and KafkaLink log in with OAuth client credentials.
//
// The properties are those of librdkafka's method `oidc`, which Debian's build lacks.  They are
// therefore stored in sasl.oauthbearer.config, and our own callback obtains the tokens.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/oauth/client_credentials.h"

struct rd_kafka_conf_s;

namespace walrus::client {

struct OAuthLogin {
    oauth::ClientCredentials credentials = {};
    std::map<std::string, std::string> extensions = {};
};

// Returns true for the properties that set_oauth_property() takes instead of librdkafka.
bool is_oauth_property(std::string_view name);
// kInvalidArgument: the value is not supported.
Status set_oauth_property(rd_kafka_conf_s* conf, const std::string& name, const std::string& value);
// Returns nothing if `conf` has no client credentials.  kInvalidArgument: they are incomplete.
Result<std::optional<OAuthLogin>> oauth_login_of(const rd_kafka_conf_s* conf);

// Makes the client of `conf` refresh its tokens, if it uses client credentials.  It obtains the
// first token, so that wrong credentials fail here.  Returns true if the new client needs
// rd_kafka_sasl_background_callbacks_enable().
Result<bool> prepare_token_refresh(rd_kafka_conf_s* conf);

}  // namespace walrus::client
