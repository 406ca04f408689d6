walrus_room(harness_workload
  HEADERS figures.h journal.h latency_series.h load.h payload.h scan.h schedule.h
          session.h window.h writer.h client_limit.h rate_search.h window_limit.h scraped_cost.h
  SOURCES figures.cc footprint.cc journal.cc latency_series.cc load.cc payload.cc rate_search.cc
          reader.cc scan.cc schedule.cc session.cc slowed_producer.cc writer.cc client_limit.cc
          window_limit.cc scraped_cost.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_metrics walrus::harness_scenario
  PRIVATE_DEPS fmt::fmt
  TESTS        footprint_test.cc load_test.cc payload_test.cc rate_search_test.cc reader_test.cc
               slowed_producer_test.cc writer_test.cc client_limit_test.cc window_limit_test.cc
               scraped_cost_test.cc
  TEST_DEPS    walrus::harness_check walrus::testing
  BENCHES      writer_bench.cc
)
