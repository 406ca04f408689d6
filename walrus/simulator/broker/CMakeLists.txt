add_library(walrus_broker_simulator STATIC EXCLUDE_FROM_ALL
  broker_cluster.cc broker_host.cc broker_simulation.cc client_connection.cc fault_injector.cc
  peer_network.cc process_loop.cc sim_context.cc checkers/version_checker.cc checked_partition.cc
  compaction_workload.cc checkers/group_checker.cc group_member.cc group_workload.cc
  partition_reader.cc partition_writer.cc checkers/record_checker.cc
  checkers/transaction_checker.cc transaction_workload.cc transactional_producer.cc
  checkers/expiry_checker.cc expiry_workload.cc gray_failure.cc progress_workload.cc uplink.cc
  checkers/bucket_checker.cc queue_workload.cc topic_operator.cc)
walrus_target(walrus_broker_simulator COLD)
target_link_libraries(walrus_broker_simulator PUBLIC walrus::broker walrus::testing fmt::fmt)

walrus_test(walrus_sim_broker_test LABEL sim
            SOURCES deposed_coordinator_test.cc sim_broker_test.cc ../sim_shrink.cc
                    scripted/raft_races_test.cc scripted/stalled_shard_test.cc
                    scripted/transaction_races_test.cc
            DEPS walrus_broker_simulator ${allocator})

# The same simulation with the known bugs of broker/mutants.h.  Only the sources that have one are
# compiled a second time.  The linker prefers these copies to the library's, provided that they
# share no object with other sources there, so they form a batch of their own.
set(mutated_sources
  compaction/key_sieve.cc groups/consumer_group.cc groups/groups.cc
  partition/partition_reader.cc partition/partition_transactions.cc transactions/transaction.cc
  transactions/transaction_coordinator.cc transactions/transactional_ids.cc remote/cleaner.cc
  remote/cluster_cut.cc remote/object_commit.cc remote/object_filler.cc remote/partition_cuts.cc
  share/share_partition.cc)
list(TRANSFORM mutated_sources PREPEND ${PROJECT_SOURCE_DIR}/walrus/broker/)
set_source_files_properties(${mutated_sources} TARGET_DIRECTORY walrus_broker
                            PROPERTIES WALRUS_BATCH mutated)
walrus_test(walrus_sim_broker_mutants_test LABEL sim SOURCES sim_broker_mutants_test.cc
            DEPS walrus_broker_simulator ${allocator})
target_sources(walrus_sim_broker_mutants_test PRIVATE ${mutated_sources})
target_compile_definitions(walrus_sim_broker_mutants_test PRIVATE WALRUS_BROKER_MUTANTS)

# The known bugs of cluster/metadata/mutants.h that cost progress.  The linker prefers the objects
# of walrus_cluster_mutants to those in the libraries.
walrus_test(walrus_sim_progress_test LABEL sim SOURCES sim_progress_test.cc
            DEPS walrus_cluster_mutants walrus_broker_simulator ${allocator})
