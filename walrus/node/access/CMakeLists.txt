walrus_room(node_access
  HEADERS book.h caller.h pace.h rules.h
  SOURCES book.cc caller.cc pace.cc rules.cc
  DEPS    walrus::base walrus::broker walrus::net walrus::protocol
  TESTS   caller_test.cc pace_test.cc rules_test.cc
  TEST_DEPS walrus::testing
)
