set(raft_storage_sources ack_queue.cc record.cc snapshot_file.cc storage.cc storage_directory.cc
                         stored_state.cc)

walrus_room(raft_storage
  HEADERS ack_queue.h mutants.h record.h snapshot_file.h storage.h stored_state.h
  SOURCES ${raft_storage_sources}
  DEPS    walrus::base walrus::env walrus::raft walrus::wal
  TESTS   record_test.cc snapshot_file_test.cc storage_test.cc stored_state_test.cc
          threads_test.cc
  TEST_DEPS walrus::testing
  BENCHES storage_bench.cc
  FUZZERS record_fuzz.cc
)

if(WALRUS_BUILD_TESTS)
  walrus_test(walrus_raft_storage_crash_test LABEL sim SOURCES crash_test.cc
              DEPS walrus::raft_storage walrus::testing)

  # A copy of the room with its known bugs (mutants.h), on top of a Raft that has its own, for the
  # simulator.  Never installed.
  add_library(walrus_raft_storage_mutants OBJECT EXCLUDE_FROM_ALL ${raft_storage_sources})
  walrus_target(walrus_raft_storage_mutants)
  target_compile_definitions(walrus_raft_storage_mutants PUBLIC WALRUS_RAFT_STORAGE_MUTANTS)
  target_link_libraries(walrus_raft_storage_mutants PUBLIC walrus_raft_mutants walrus::wal)
endif()
