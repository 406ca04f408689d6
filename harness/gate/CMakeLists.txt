# The program that loads an engine is part of walrus-harness: it is built with each revision that is
# measured.
set(engine_load ${PROJECT_SOURCE_DIR}/compare/walrus/load/engine_load_main.cc)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${engine_load})
file(READ ${engine_load} WALRUS_ENGINE_LOAD_SOURCE)
configure_file(engine_load.cc.in engine_load.cc @ONLY)

walrus_room(harness_gate COLD
  HEADERS accept.h build.h calibration.h counts.h decision.h gate_result.h gate_row.h gate_run.h
          meter.h session.h side.h command/benchmark_output.h command/command_meter.h
          command/command_gate.h command/benchmark_figure.h command/benchmark_selection.h
          reading.h gated_limit.h sides/side_environment.h thresholds.h revisions/anchor.h
          revisions/accept_commit.h revisions/bisect_run.h revisions/repository.h gate_words.h
          profiling/gate_profile.h
  SOURCES accept.cc build.cc calibration.cc calibration_file.cc counter.cc counts.cc decision.cc
          engine_program.cc gate_result.cc gate_row.cc gate_run.cc gate_text.cc gate_words.cc
          meter.cc session.cc side.cc signed_rank.cc command/benchmark_output.cc
          command/command_gate.cc command/command_meter.cc command/benchmark_presence.cc
          command/embedded_json.cc command/benchmark_figure.cc command/benchmark_selection.cc
          command/tool_results.cc command/go_results.cc command/jmh_results.cc
          command/stored_results.cc profiling/gate_profile.cc
          ${CMAKE_CURRENT_BINARY_DIR}/engine_load.cc reading.cc gated_limit.cc
          sides/file_origin.cc sides/file_trace.cc sides/file_use.cc sides/side_audit.cc
          side_check.cc sides/side_environment.cc sides/side_trees.cc thresholds.cc
          revisions/accept_commit.cc revisions/anchor.cc revisions/bisect_run.cc
          revisions/bisect_text.cc revisions/bisection.cc revisions/repository.cc
          history_record.cc row_settings.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_runner walrus::harness_scenario
               walrus::harness_stats nlohmann_json::nlohmann_json
  PRIVATE_DEPS fmt::fmt walrus::harness_metrics walrus::harness_report
  TESTS        accept_test.cc calibration_test.cc counts_test.cc decision_test.cc
               gate_result_test.cc meter_test.cc session_test.cc signed_rank_test.cc
               command/benchmark_output_test.cc command/benchmark_selection_test.cc
               command/tool_results_test.cc command/real_outputs_test.cc thresholds_test.cc
               revisions/bisection_test.cc
  TEST_DEPS    walrus::testing
)

if(WALRUS_BUILD_TESTS)
  walrus_build_paths(walrus_harness_gate_test
    WALRUS_TOOL_OUTPUTS=${CMAKE_CURRENT_SOURCE_DIR}/command/testdata)
endif()

# valgrind does not run what has a sanitizer in it.
if(WALRUS_BUILD_TESTS AND NOT WALRUS_SANITIZE AND TARGET walrus::wal)
  walrus_harness_script_test(harness.gate gate_test.py $<TARGET_FILE:walrus-engine-load>
                             ${PROJECT_SOURCE_DIR})
  set_tests_properties(harness.gate PROPERTIES COST 100)
  walrus_harness_script_test(harness.gate_checkout checkout_test.py)
  walrus_harness_script_test(harness.gate_sides sides/sides_test.py)
  walrus_harness_script_test(harness.gate_revisions revisions/revisions_test.py
                             ${PROJECT_SOURCE_DIR})
  walrus_harness_script_test(harness.gate_pauses gate_pauses_test.py)
  walrus_harness_script_test(harness.command_gate command/command_gate_test.py)
  walrus_harness_script_test(harness.gate_tools command/gate_tools_test.py
                             ${PROJECT_BINARY_DIR}/criterion)
endif()
