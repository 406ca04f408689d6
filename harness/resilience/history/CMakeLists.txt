walrus_room(harness_history LIGHT
  HEADERS group_deliveries.h history.h history_checker.h history_writer.h recovery.h
          curves.h flatness.h validity.h power_cut.h loss_explanation.h operation_checker.h
  SOURCES group_deliveries.cc history_checker.cc history_reader.cc history_writer.cc recovery.cc
          curves.cc flatness.cc retention.cc validity.cc power_cut.cc loss_explanation.cc
          share_checker.cc commit_checker.cc output_checker.cc operation_checker.cc
          observed_log.cc
  DEPS         walrus::base walrus::harness_check walrus::harness_driver walrus::harness_metrics
               walrus::harness_workload
  PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json
  TESTS        group_deliveries_test.cc history_checker_test.cc history_test.cc recovery_test.cc
               curves_test.cc flatness_test.cc retention_test.cc share_checker_test.cc
               operation_checker_test.cc
  TEST_DEPS    walrus::testing
)
