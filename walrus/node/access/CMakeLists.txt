walrus_room(node_access
  HEADERS address_range.h book.h caller.h pace.h principal_mapper.h rules.h
  SOURCES acl_file.cc acl_tokens.cc address_range.cc book.cc caller.cc pace.cc principal_mapper.cc
          rules.cc
  DEPS    walrus::base walrus::broker walrus::net walrus::protocol
  PRIVATE_DEPS fmt::fmt PkgConfig::re2
  TESTS   acl_file_test.cc caller_test.cc pace_test.cc principal_mapper_test.cc rules_test.cc
  TEST_DEPS walrus::testing
  FUZZERS acl_file_fuzz.cc
)
