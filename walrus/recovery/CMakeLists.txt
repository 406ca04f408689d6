walrus_room(recovery COLD
  HEADERS recovery.h report.h
  SOURCES inventory.cc plan.cc recovery.cc survivor.cc upload_check.cc
  DEPS    walrus::base walrus::env
  PRIVATE_DEPS walrus::broker walrus::cluster_member walrus::objectstore fmt::fmt
  TESTS   recovery_test.cc ../cluster/member/test_members.cc
  TEST_DEPS walrus::cluster_member walrus::testing
)
