walrus_room(compare_command
  HEADERS command_driver.h
  SOURCES client_process.cc command_driver.cc command_options.cc command_system.cc launch_plan.cc
          program_client.cc native/native_clients.cc library_link.cc queue_log.cc
          command_starter.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_launch
  PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json walrus::harness_metrics walrus::protocol
  TESTS        client_timings_test.cc launch_plan_test.cc command_starter_test.cc
  TEST_DEPS    fmt::fmt
)

pkg_check_modules(libnats QUIET IMPORTED_TARGET libnats>=3.4)
if(libnats_FOUND)
  target_sources(walrus_compare_command PRIVATE native/nats_client.cc)
  target_link_libraries(walrus_compare_command PRIVATE PkgConfig::libnats)
  target_compile_definitions(walrus_compare_command PRIVATE WALRUS_HAVE_NATS)
endif()
pkg_check_modules(hiredis QUIET hiredis)
if(hiredis_FOUND)
  target_sources(walrus_compare_command PRIVATE native/redis_client.cc)
  # Its compiler flags are not needed, and would rule out the precompiled header.
  target_link_libraries(walrus_compare_command PRIVATE ${hiredis_LINK_LIBRARIES})
  target_compile_definitions(walrus_compare_command PRIVATE WALRUS_HAVE_HIREDIS)
endif()

if(WALRUS_BUILD_TESTS AND WALRUS_HARNESS_PROOFS)
  foreach(group IN ITEMS BrokenDrivers ShippedDrivers UsersCluster)
    walrus_harness_script_test(compare.command.${group} command_driver_test.py ${PROJECT_SOURCE_DIR}
                               ${group})
  endforeach()
  foreach(group IN ITEMS Libraries Queues Starters)
    walrus_harness_script_test(compare.command.${group} library_test.py ${PROJECT_SOURCE_DIR}
                               ${group})
  endforeach()
  walrus_harness_script_test(compare.command.VerdictTable verdict_table_test.py)
  set_tests_properties(compare.command.ShippedDrivers compare.command.VerdictTable
                       PROPERTIES COST 100)
  walrus_harness_script_test(compare.command.GrayFailures gray_failures_test.py)
  if(TARGET walrusd)
    walrus_harness_script_test(compare.command.BrokerVerdicts broker_verdicts_test.py
                               $<TARGET_FILE:walrusd>)
    walrus_harness_script_test(compare.command.KafkaClient kafka_client_test.py
                               $<TARGET_FILE:walrusd>)
  endif()
endif()
