walrus_room(http COLD
  HEADERS http_client.h url.h
  SOURCES http_client.cc url.cc
  DEPS    walrus::base
  PRIVATE_DEPS fmt::fmt OpenSSL::SSL PkgConfig::libcurl
)
