walrus_room(harness_launch
  HEADERS node_group.h
  SOURCES node_group.cc
  DEPS         walrus::base walrus::harness_driver
  PRIVATE_DEPS fmt::fmt walrus::harness_hosts walrus::harness_metrics
  LABEL        system
  TESTS        node_group_test.cc
  TEST_DEPS    walrus::harness_metrics
)
