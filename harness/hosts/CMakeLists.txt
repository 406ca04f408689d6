walrus_room(harness_hosts COLD
  HEADERS placement.h remote_host.h remote_process.h remote_shell.h remote_support.h
  SOURCES placement.cc remote_host.cc remote_process.cc remote_shell.cc remote_support.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_scenario
  PRIVATE_DEPS fmt::fmt walrus::harness_metrics
)

if(WALRUS_BUILD_TESTS AND WALRUS_HARNESS_PROOFS AND TARGET walrusd)
  set(groups Rejections Faults Healing Benchmarks)
  # Three JVMs would slow down the other tests with sanitizers, and run no further code of ours.
  if(NOT WALRUS_SANITIZE)
    list(APPEND groups Kafka)
  endif()
  foreach(group IN LISTS groups)
    walrus_harness_script_test(harness.hosts.${group} hosts_test.py $<TARGET_FILE:walrusd>
                               ${PROJECT_SOURCE_DIR} ${group})
  endforeach()
endif()
