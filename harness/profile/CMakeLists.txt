walrus_room(harness_profile COLD
  HEADERS java_frames.h perf_script.h profile.h profile_report.h recorder.h stacks.h
  SOURCES flame_graph.cc growth.cc java_frames.cc perf_script.cc profile.cc profile_report.cc
          recorder.cc stacks.cc stale_mappings.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_report
               nlohmann_json::nlohmann_json
  PRIVATE_DEPS fmt::fmt walrus::harness_metrics
  TESTS        profile_test.cc
  TEST_DEPS    walrus::testing
)

if(WALRUS_BUILD_TESTS)
  walrus_harness_script_test(harness.profile planted_test.py ${CMAKE_CXX_COMPILER})
endif()
