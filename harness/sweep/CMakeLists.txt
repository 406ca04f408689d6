walrus_room(harness_sweep COLD
  HEADERS cell_result.h sweep_directory.h sweep_plan.h sweep_report.h
  SOURCES cell_result.cc sweep_directory.cc sweep_page.cc sweep_plan.cc sweep_report.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_report walrus::harness_scenario
               walrus::harness_workload nlohmann_json::nlohmann_json
  PRIVATE_DEPS fmt::fmt walrus::harness_runner
  TESTS        sweep_test.cc
  TEST_DEPS    walrus::testing
)

if(WALRUS_BUILD_TESTS AND TARGET walrusd AND TARGET walrus-cli)
  walrus_harness_script_test(harness.sweep sweep_test.py $<TARGET_FILE:walrusd>
                             $<TARGET_FILE:walrus-cli>)
  set_property(TEST harness.sweep
               PROPERTY ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/compare/kafka)
endif()
