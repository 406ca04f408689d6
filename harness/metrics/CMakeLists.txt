walrus_room(harness_metrics
  HEADERS block_device.h build_facts.h device_floor.h histogram.h host_cost.h machine.h
          paced_clock.h plain_read.h process_cost.h quiet.h survey.h sync_calls.h warm_broker.h
          connections.h resource_use.h
  SOURCES block_device.cc build_facts.cc device_floor.cc histogram.cc host_cost.cc machine.cc
          paced_clock.cc plain_read.cc process_cost.cc process_times.cc quiet.cc survey.cc
          sync_calls.cc connections.cc resource_use.cc
          busy_polling.cc
  DEPS         walrus::base walrus::harness_driver
  PRIVATE_DEPS fmt::fmt
  TESTS        histogram_test.cc device_floor_test.cc host_cost_test.cc machine_test.cc
               process_cost_test.cc process_times_test.cc quiet_test.cc sync_calls_test.cc
               resource_use_test.cc
  TEST_DEPS    walrus::testing
)
