walrus_room(simulator
  SOURCES history_checker.cc linearizability.cc raft_checker.cc segment_checker.cc segment_load.cc
          segment_load_clients.cc segment_trace.cc sim_cluster.cc sim_faults.cc sim_host.cc
          sim_raft.cc sim_requests.cc sim_rot.cc sim_segments.cc sim_shrink.cc
  DEPS    walrus::testing walrus::raft walrus::raft_storage walrus::cluster_segments
          walrus::cluster_store
)

# Simulated nodes allocate all the time, and are thrown away: a quarter more seeds per second than
# with the C library's allocator.  Sanitizers bring their own.
set(allocator)
if(NOT WALRUS_SANITIZE)
  set(allocator mimalloc)
endif()

# Starts node::Server on simulated machines.  The handler tests and the handler fuzzer use it too.
add_library(walrus_sim_platform STATIC EXCLUDE_FROM_ALL
  broker/platform/peer_network.cc broker/platform/process_loop.cc broker/platform/sim_connection.cc
  broker/platform/sim_listener.cc broker/platform/sim_platform.cc broker/platform/uplink.cc
  broker/sim_context.cc broker/broker_host.cc broker/broker_cluster.cc broker/client_connection.cc
  broker/checkers/version_checker.cc)
walrus_target(walrus_sim_platform LIGHT)
target_link_libraries(walrus_sim_platform PUBLIC walrus::node walrus::testing fmt::fmt)

if(WALRUS_BUILD_TESTS)
  add_subdirectory(broker)

  walrus_test(walrus_sim_cluster_test LABEL sim SOURCES sim_cluster_test.cc sim_commit_test.cc
              DEPS walrus::simulator)
  walrus_test(walrus_sim_segments_test LABEL sim SOURCES sim_segments_test.cc segment_load_test.cc
              DEPS walrus::simulator)

  # What happened to segments, for spec/TraceSegment.tla: scripts/spec.sh.
  add_executable(walrus-segment-trace segment_trace_main.cc)
  walrus_target(walrus-segment-trace COLD)
  target_link_libraries(walrus-segment-trace PRIVATE walrus::simulator ${allocator})

  walrus_test(walrus_history_checker_test LABEL unit SOURCES history_checker_test.cc
              DEPS walrus::simulator)

  walrus_test(walrus_sim_mutants_test LABEL sim SOURCES sim_mutants_test.cc DEPS walrus::simulator)
  walrus_test(walrus_sim_segment_mutants_test LABEL sim SOURCES sim_segment_mutants_test.cc
              DEPS walrus::simulator)
  add_executable(walrus-segment-trace-mutants segment_trace_main.cc)
  walrus_target(walrus-segment-trace-mutants COLD)
  target_link_libraries(walrus-segment-trace-mutants PRIVATE walrus::simulator ${allocator})
  walrus_use_mutants(walrus_sim_mutants_test walrus_sim_segment_mutants_test
                     walrus-segment-trace-mutants)
endif()
if(WALRUS_BUILD_BENCH)
  walrus_bench(sim_cluster_bench.cc DEPS walrus::simulator ${allocator})
endif()
