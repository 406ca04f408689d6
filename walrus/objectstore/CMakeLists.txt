walrus_room(objectstore COLD
  HEADERS metered_store.h object_store.h options.h
  SOURCES file_store.cc object_store.cc options.cc s3/aws_config.cc s3/credential_chain.cc
          s3/lifecycle.cc s3/s3_errors.cc s3/s3_store.cc s3/signature.cc
  DEPS    walrus::base walrus::env
  PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json OpenSSL::Crypto PkgConfig::pugixml
          walrus::http
  TESTS   object_store_test.cc s3/aws_config_test.cc s3/s3_store_test.cc
  TEST_DEPS walrus::testing walrus::http walrus::httplib
)
