set(cluster_store_sources adopted.cc checkpoint.cc checkpoints.cc copy_index.cc copy_log.cc
                          parts.cc reads.cc record.cc replica_limit.cc restore.cc run_note.cc
                          retired_copies.cc retirement.cc store.cc store_wals.cc stream_name.cc
                          disk_budget.cc urgent_writes.cc)

walrus_room(cluster_store
  HEADERS adopted.h checkpoint.h copy_index.h copy_log.h found.h mutants.h record.h
          replica_limit.h reserve_shares.h retired_copies.h run_note.h store.h store_wals.h
          stream_name.h write_turns.h disk_budget.h
  SOURCES ${cluster_store_sources} copies.cc
  DEPS    walrus::base walrus::cluster_segments walrus::env walrus::wal
  TESTS   adopted_test.cc checkpoint_test.cc copies_test.cc driven_test.cc parts_test.cc
          record_test.cc replica_limit_test.cc retirement_test.cc store_checkpoint_test.cc
          store_classes_test.cc store_test.cc urgent_writes_test.cc
  TEST_DEPS walrus::testing
  FUZZERS replica_record_fuzz.cc
)

if(WALRUS_BUILD_BENCH)
  walrus_bench(store_scale_bench.cc DEPS walrus::cluster_store)
endif()

# --- walrus-replicas: whether stopped nodes hold the same ---
add_executable(walrus-replicas main.cc)
walrus_target(walrus-replicas COLD)
target_link_libraries(walrus-replicas PRIVATE walrus::cluster_store fmt::fmt CLI11::CLI11)
if(WALRUS_INSTALL)
  include(GNUInstallDirs)
  install(TARGETS walrus-replicas RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()
