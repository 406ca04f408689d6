# --- walrusd-mutant: walrusd with deliberate defects, for the mutation matrix; never installed ---
#
# It is walrusd but for second copies of the sources that ask for a defect; the rest comes from the
# same archives.  The linker takes what it is given as objects before it looks into archives, so
# these sources form a batch of their own in each module, which this program replaces as a whole.
if(WALRUS_BUILD_TESTS)
  set(walrus ${PROJECT_SOURCE_DIR}/walrus)
  set(wal_sources ${walrus}/wal/write/log_writer_commit.cc)
  set(broker_sources partition.cc partition_appender.cc partition_reader.cc placed_batches.cc)
  list(TRANSFORM broker_sources PREPEND ${walrus}/broker/partition/)
  set(node_kafka_sources ${walrus}/node/kafka/group_requests.cc)
  foreach(room wal broker node_kafka)
    set_source_files_properties(${${room}_sources} TARGET_DIRECTORY walrus_${room}
                                PROPERTIES WALRUS_BATCH defective)
  endforeach()
  # The simulator's mutants replace these sources too, so they can be in neither batch.
  set_source_files_properties(${walrus}/broker/partition/partition_appender.cc
                              ${walrus}/broker/partition/partition_reader.cc TARGET_DIRECTORY
                              walrus_broker PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

  add_executable(walrusd-mutant mutant_main.cc defects.cc ${walrus}/node/main.cc ${wal_sources}
                 ${broker_sources} ${node_kafka_sources})
  walrus_target(walrusd-mutant)
  set_target_properties(walrusd-mutant PROPERTIES
                        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/walrus/node)
  set_source_files_properties(${walrus}/node/main.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON
                              COMPILE_DEFINITIONS main=walrusd_main)
  target_compile_definitions(walrusd-mutant PRIVATE WALRUS_DEFECTS)
  target_link_libraries(walrusd-mutant PRIVATE walrus_cluster_mutants walrus::node
                                               CLI11::CLI11 fmt::fmt)
endif()
