walrus_room(raft_storage
  HEADERS ack_queue.h mutants.h record.h snapshot_file.h storage.h stored_state.h
  SOURCES ack_queue.cc record.cc snapshot_file.cc storage.cc storage_directory.cc stored_state.cc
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
endif()
