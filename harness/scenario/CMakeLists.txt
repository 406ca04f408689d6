walrus_room(harness_scenario COLD
  HEADERS conditions.h hosts_file.h names.h
          expectation.h json_keys.h network_kind.h resilience.h scale.h scenario.h scenario_json.h
          resilience_secrets.h stream_workload.h toml_text.h driver_file.h without_faults.h
          availability_limits.h operator_plan.h
          saved_scenario.h scenario_files.h scenario_steps.h user_operations.h
  SOURCES expectation.cc omb/omb_driver.cc omb/omb_yaml.cc resilience_toml.cc scale.cc scenario.cc
          conditions.cc hosts_file.cc faults/gray_fault_toml.cc
          scenario_json.cc scenario_parts.cc scenario_toml.cc stream_toml.cc text_encoding.cc
          toml_reader.cc toml_text.cc workload_toml.cc resilience_secrets.cc ageing_toml.cc
          driver_file.cc faults/fault_toml.cc without_faults.cc
          availability_toml.cc suite_toml.cc steps/steps_toml.cc key_names.cc operator_plan.cc
          saved/saved_scenario.cc saved/scenario_files.cc saved/secret_files.cc toml_document.cc
          saved/scenario_steps.cc saved/script_references.cc user_operations.cc
  DEPS         walrus::base walrus::harness_driver nlohmann_json::nlohmann_json
  PRIVATE_DEPS fmt::fmt tomlplusplus::tomlplusplus yaml-cpp
  TESTS        omb/omb_yaml_test.cc resilience_test.cc scenario_test.cc stream_toml_test.cc
               ageing_toml_test.cc faults/fault_toml_test.cc steps/steps_toml_test.cc
               key_names_test.cc saved/saved_scenario_test.cc saved/scenario_steps_test.cc
  TEST_DEPS    walrus::testing
)
if(WALRUS_BUILD_TESTS)
  walrus_build_paths(walrus_harness_scenario_test
    WALRUS_SCENARIO_DIRECTORY=${PROJECT_SOURCE_DIR}/scenarios)
endif()
