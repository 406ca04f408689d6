add_library(walrus_broker_simulator STATIC EXCLUDE_FROM_ALL
  broker_cluster.cc broker_host.cc broker_simulation.cc client_connection.cc fault_injector.cc
  peer_network.cc process_loop.cc sim_context.cc version_checker.cc
  checked_partition.cc compaction_workload.cc group_checker.cc group_member.cc group_workload.cc
  partition_reader.cc partition_writer.cc record_checker.cc transaction_checker.cc
  transaction_workload.cc transactional_producer.cc)
walrus_target(walrus_broker_simulator COLD)
target_link_libraries(walrus_broker_simulator PUBLIC walrus::broker walrus::testing fmt::fmt)

walrus_test(walrus_sim_broker_test LABEL sim
            SOURCES deposed_coordinator_test.cc sim_broker_test.cc ../sim_shrink.cc
            DEPS walrus_broker_simulator ${allocator})
