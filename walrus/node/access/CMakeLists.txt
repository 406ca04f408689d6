walrus_room(node_access
  HEADERS access_state.h access_store.h acl_index.h address_range.h caller.h pace.h
          persistent_set.h principal_mapper.h quota_usage.h rules.h audit_log.h
  SOURCES access_state.cc access_store.cc acl_file.cc acl_index.cc acl_tokens.cc address_range.cc
          caller.cc pace.cc principal_mapper.cc quota_usage.cc rules.cc audit_log.cc
  DEPS    walrus::base walrus::broker walrus::net walrus::protocol
  PRIVATE_DEPS fmt::fmt PkgConfig::re2
  TESTS   acl_file_test.cc caller_test.cc pace_test.cc principal_mapper_test.cc rules_test.cc
          access_store_test.cc acl_index_test.cc audit_log_test.cc
  TEST_DEPS walrus::testing
  BENCHES access_bench.cc
  FUZZERS acl_file_fuzz.cc
)
