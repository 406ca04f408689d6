walrus_room(oauth COLD
  HEADERS client_credentials.h key_fetcher.h key_set.h sasl_message.h token.h token_verifier.h
  SOURCES client_credentials.cc json.cc key_fetcher.cc key_set.cc sasl_message.cc token.cc
          token_verifier.cc
  DEPS    walrus::base walrus::env walrus::http
  PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json OpenSSL::Crypto walrus::protocol
  TESTS   sasl_message_test.cc token_test.cc
  TEST_DEPS walrus::testing walrus::protocol nlohmann_json::nlohmann_json OpenSSL::Crypto
  FUZZERS token_fuzz.cc
)
