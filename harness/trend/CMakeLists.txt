walrus_room(harness_trend COLD
  HEADERS gate_trend.h trend.h trend_text.h
  SOURCES gate_trend.cc gate_trend_text.cc read_trends.cc trend.cc trend_page.cc trend_text.cc
  DEPS         walrus::base walrus::harness_report walrus::harness_stats
               nlohmann_json::nlohmann_json
  PRIVATE_DEPS fmt::fmt walrus::harness_driver walrus::harness_scenario
  TESTS        trend_test.cc
  TEST_DEPS    walrus::testing
)

if(WALRUS_BUILD_TESTS)
  walrus_harness_script_test(harness.history_revision history_test.py)
endif()
