walrus_room(harness_cli COLD
  HEADERS cli.h commands.h prover.h
  SOURCES benchmark_command.cc benchmark_scenario.cc bundle_commands.cc cli.cc commands.cc
          doctor.cc gate_command.cc history_command.cc progress.cc tool_commands.cc
          check_driver_command.cc explore_command.cc scenario_selection.cc bundle_claim.cc
          list_command.cc recorded_run.cc replay_command.cc hosts_option.cc
          sweep_command.cc sweep_run.cc sweep_source.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_metrics
               walrus::harness_report walrus::harness_runner walrus::harness_scenario
  PRIVATE_DEPS walrus::harness_hosts walrus::harness_launch walrus::harness_sweep
               walrus::harness_gate walrus::harness_trend walrus::harness_worker CLI11::CLI11
               walrus::harness_streams nlohmann_json::nlohmann_json fmt::fmt
)
