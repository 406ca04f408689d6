walrus_room(harness_streams
  HEADERS broker_warm_up.h generator_pool.h load_generator.h phase_monitor.h record_source.h
          stream_check.h stream_session.h
  SOURCES broker_warm_up.cc consumer_client.cc generator_pool.cc local_generator.cc phase_monitor.cc
          producer_client.cc record_source.cc stream_check.cc stream_session.cc
  DEPS         walrus::base walrus::harness_check walrus::harness_driver walrus::harness_metrics
               walrus::harness_scenario walrus::harness_workload
  PRIVATE_DEPS fmt::fmt
  TESTS        broker_warm_up_test.cc record_source_test.cc stream_check_test.cc
)
