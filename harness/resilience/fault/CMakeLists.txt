walrus_room(harness_fault
  HEADERS command_fault.h data_fault.h disk_fault.h dns_server.h fault.h gray_fault.h
          object_store_server.h process_control.h power_cut_recorder.h
  SOURCES data_fault.cc disk_fault.cc fault.cc membership_fault.cc network_fault.cc
          process_control.cc clock_fault.cc command_fault.cc dns_server.cc gray_fault.cc
          object_store_server.cc power_cut_recorder.cc record_search.cc restart_fault.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_faultfs
               walrus::harness_clock walrus::harness_network walrus::harness_scenario
  PRIVATE_DEPS fmt::fmt walrus::harness_hosts walrus::harness_metrics walrus::harness_workload
  LABEL        system
  TESTS        disk_fault_test.cc fault_test.cc membership_fault_test.cc record_search_test.cc
  TEST_DEPS    walrus::harness_workload walrus::testing
)

# Every program that injects faults starts walrus-faultfs at run time.
if(TARGET walrus-faultfs)
  add_dependencies(walrus_harness_fault walrus-faultfs)
endif()
