walrus_room(harness_runner COLD
  HEADERS capacity.h child.h child_jobs.h child_process.h cluster_inspection.h gate.h job.h
          kept_servers.h repetition.h run_identity.h runner.h stream_jobs.h topic_cleanup.h
          warnings.h workspace.h driver_check.h testbed.h profiled_round.h
  SOURCES capacity.cc child.cc child_jobs.cc child_process.cc cluster_inspection.cc gate.cc job.cc
          kept_servers.cc repetition.cc run_identity.cc runner.cc stream_jobs.cc topic_cleanup.cc
          warnings.cc workspace.cc driver_check.cc profiled_round.cc
          profiled_window.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_metrics walrus::harness_report
               walrus::harness_scenario walrus::harness_streams walrus::harness_workload
               walrus::harness_profile nlohmann_json::nlohmann_json
  PRIVATE_DEPS walrus::harness_check walrus::harness_steps walrus::harness_worker fmt::fmt
               walrus::harness_hosts
  TESTS        child_process_test.cc gate_test.cc warnings_test.cc workspace_test.cc
  TEST_DEPS    walrus::testing
)
