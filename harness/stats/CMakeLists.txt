walrus_room(harness_stats
  HEADERS change_points.h rank_test.h ratio_chain.h stats.h
  SOURCES change_points.cc rank_test.cc ratio_chain.cc stats.cc
  DEPS      walrus::base
  TESTS     change_points_test.cc ratio_chain_test.cc stats_test.cc
  TEST_DEPS walrus::testing
)
