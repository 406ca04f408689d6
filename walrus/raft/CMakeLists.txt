add_subdirectory(storage)

walrus_room(raft
  HEADERS codec.h confchange.h message.h mutants.h options.h progress.h raft.h raft_log.h
          read_index.h ready.h
  SOURCES codec.cc confchange.cc election.cc membership.cc message.cc progress.cc quorum.cc raft.cc
          raft_log.cc read_index.cc reads.cc replication.cc snapshot.cc
  DEPS    walrus::base
  TESTS   codec_test.cc confchange_test.cc datadriven_test.cc progress_test.cc quorum_test.cc
          raft_log_test.cc raft_test.cc trap_test.cc testing/raft_script.cc testing/test_cluster.cc
          testing/test_node.cc testing/trap_scenarios.cc
  TEST_DEPS walrus::testing
  BENCHES raft_bench.cc
  FUZZERS codec_fuzz.cc
)

if(WALRUS_BUILD_TESTS)
  walrus_build_paths(walrus_raft_test
    WALRUS_RAFT_TESTDATA=${CMAKE_CURRENT_SOURCE_DIR}/testdata)

  # It counts what is allocated, which GCC must see before any other header.
  walrus_test(walrus_raft_memory_test LABEL unit SOURCES memory_test.cc DEPS walrus::raft)
  set_target_properties(walrus_raft_memory_test PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)

  walrus_test(walrus_raft_chaos_test LABEL sim
    SOURCES chaos_test.cc testing/chaos_cluster.cc testing/safety_checker.cc testing/test_node.cc
    DEPS    walrus::raft walrus::testing)

  walrus_test(walrus_raft_mutants_test LABEL sim
    SOURCES mutants_test.cc testing/chaos_cluster.cc testing/safety_checker.cc
            testing/test_cluster.cc testing/test_node.cc
            testing/trap_scenarios.cc
    DEPS    walrus::raft)
  walrus_use_mutants(walrus_raft_mutants_test)
endif()
