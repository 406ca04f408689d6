add_library(walrus_broker_simulator STATIC EXCLUDE_FROM_ALL
  checked_partition.cc compaction_workload.cc checkers/group_checker.cc group_member.cc
  group_workload.cc partition_reader.cc partition_writer.cc checkers/record_checker.cc
  checkers/transaction_checker.cc transaction_workload.cc transactional_producer.cc
  checkers/expiry_checker.cc expiry_workload.cc gray_failure.cc progress_workload.cc
  checkers/bucket_checker.cc queue_workload.cc fetch_workload.cc text_workload.cc
  operator/config_operator.cc
  operator/client_administration.cc operator/inspection.cc operator/routine.cc
  broker_simulation.cc fault_injector.cc space_workload.cc checkers/health_checker.cc
  checkers/topic_model.cc operator/admin_client.cc operator/topic_operator.cc
  operator/topic_auditor.cc operator/cluster_operator.cc operator/disaster.cc
  pipeline_workload.cc checkers/checkpoint_image.cc checkers/checkpoint_checker.cc
  operator/bucket_operator.cc operator/purging_consumer.cc checkers/report_checker.cc
  operator/disk_operator.cc operator/report_workload.cc conversion.cc)
walrus_target(walrus_broker_simulator LIGHT)
target_link_libraries(walrus_broker_simulator PUBLIC walrus_sim_platform walrus::recovery
                      PRIVATE nlohmann_json::nlohmann_json)

walrus_test(walrus_sim_broker_test LABEL sim
            SOURCES deposed_coordinator_test.cc sim_broker_test.cc ../sim_shrink.cc
                    scripted/raft_races_test.cc scripted/stalled_shard_test.cc
                    scripted/transaction_races_test.cc scripted/single_broker_test.cc
                    scripted/append_order_test.cc scripted/lagging_coordinator_test.cc
                    checkers/topic_model_test.cc
            DEPS walrus_broker_simulator)

walrus_test(walrus_sim_broker_mutants_test LABEL sim SOURCES sim_broker_mutants_test.cc
            DEPS walrus_broker_simulator)
walrus_test(walrus_sim_progress_test LABEL sim SOURCES sim_progress_test.cc
            DEPS walrus_broker_simulator)
walrus_use_mutants(walrus_sim_broker_mutants_test walrus_sim_progress_test)
