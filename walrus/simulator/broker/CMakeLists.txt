add_library(walrus_broker_simulator STATIC EXCLUDE_FROM_ALL
  checked_partition.cc compaction_workload.cc checkers/group_checker.cc group_member.cc
  group_workload.cc partition_reader.cc partition_writer.cc checkers/record_checker.cc
  checkers/transaction_checker.cc transaction_workload.cc transactional_producer.cc
  checkers/expiry_checker.cc expiry_workload.cc gray_failure.cc progress_workload.cc
  checkers/bucket_checker.cc queue_workload.cc fetch_workload.cc text_workload.cc
  operator/client_administration.cc operator/inspection.cc operator/routine.cc
  broker_simulation.cc fault_injector.cc space_workload.cc checkers/health_checker.cc
  checkers/topic_model.cc operator/admin_client.cc operator/topic_operator.cc
  operator/topic_auditor.cc operator/cluster_operator.cc operator/disaster.cc
  pipeline_workload.cc checkers/checkpoint_image.cc checkers/checkpoint_checker.cc
  operator/bucket_operator.cc operator/purging_consumer.cc checkers/report_checker.cc
  operator/disk_operator.cc operator/report_workload.cc)
walrus_target(walrus_broker_simulator COLD)
target_link_libraries(walrus_broker_simulator PUBLIC walrus_sim_platform walrus::recovery
                      PRIVATE nlohmann_json::nlohmann_json)

walrus_test(walrus_sim_broker_test LABEL sim
            SOURCES deposed_coordinator_test.cc sim_broker_test.cc ../sim_shrink.cc
                    scripted/raft_races_test.cc scripted/stalled_shard_test.cc
                    scripted/transaction_races_test.cc scripted/single_broker_test.cc
                    scripted/append_order_test.cc checkers/topic_model_test.cc
            DEPS walrus_broker_simulator)

# The same simulation with the known bugs of broker/mutants.h.  Only the sources that have one are
# compiled a second time.  The linker prefers these copies to the library's, provided that they
# share no object with other sources there, so they form a batch of their own.
set(mutated_sources
  compaction/key_sieve.cc groups/consumer_group.cc groups/groups.cc partition/partition_appender.cc
  partition/partition_reader.cc partition/partition_transactions.cc transactions/transaction.cc
  transactions/transaction_coordinator.cc transactions/transactional_ids.cc remote/cleaner.cc
  remote/cluster_cut.cc remote/object_commit.cc remote/object_filler.cc remote/partition_cuts.cc
  remote/checkpoint_writer.cc share/share_partition.cc partition/end_reader.cc)
list(TRANSFORM mutated_sources PREPEND ${PROJECT_SOURCE_DIR}/walrus/broker/)
set_source_files_properties(${mutated_sources} TARGET_DIRECTORY walrus_broker
                            PROPERTIES WALRUS_BATCH mutated)
# The same holds for the simulator's part of base/defect.h.
set(cluster_metadata_defective cluster/metadata/apply/apply_topic_records.cc)
set(cluster_member_defective cluster/member/joining/voter_changes.cc)
set(cluster_store_defective cluster/store/disk_budget.cc cluster/store/urgent_writes.cc)
set(node_kafka_defective node/kafka/offset_requests.cc node/kafka/fetching/fetch_round.cc)
set(recovery_defective recovery/plan.cc)
foreach(module cluster_metadata cluster_member cluster_store node_kafka recovery)
  list(TRANSFORM ${module}_defective PREPEND ${PROJECT_SOURCE_DIR}/walrus/)
  set_source_files_properties(${${module}_defective} TARGET_DIRECTORY walrus_${module}
                              PROPERTIES WALRUS_BATCH mutated)
  list(APPEND mutated_sources ${${module}_defective})
endforeach()
walrus_test(walrus_sim_broker_mutants_test LABEL sim SOURCES sim_broker_mutants_test.cc
            DEPS walrus_broker_simulator)
target_sources(walrus_sim_broker_mutants_test PRIVATE ${mutated_sources})
target_compile_definitions(walrus_sim_broker_mutants_test
                           PRIVATE WALRUS_BROKER_MUTANTS WALRUS_DEFECTS)

# The known bugs of cluster/metadata/mutants.h that cost progress.  The linker prefers the objects
# of walrus_cluster_mutants to those in the libraries.
walrus_test(walrus_sim_progress_test LABEL sim SOURCES sim_progress_test.cc
            DEPS walrus_cluster_mutants walrus_broker_simulator)
