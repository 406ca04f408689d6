walrus_room(harness_runner COLD
  HEADERS child.h child_jobs.h child_process.h gate.h job.h kept_servers.h repetition.h
          run_identity.h runner.h topic_cleanup.h warnings.h workspace.h
  SOURCES child.cc child_jobs.cc child_process.cc gate.cc job.cc kept_servers.cc repetition.cc
          run_identity.cc runner.cc topic_cleanup.cc warnings.cc workspace.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_metrics walrus::harness_report
               walrus::harness_scenario walrus::harness_workload nlohmann_json::nlohmann_json
  PRIVATE_DEPS walrus::harness_check fmt::fmt
  TESTS        child_process_test.cc gate_test.cc warnings_test.cc workspace_test.cc
  TEST_DEPS    walrus::testing
)
