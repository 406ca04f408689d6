walrus_room(testing
  HEADERS loop_thread.h manual_loop.h memory_transport.h seed.h sim_clock.h sim_env.h sim_network.h
          sim_schedule.h socket_client.h memory_object_store.h
  SOURCES manual_loop.cc memory_transport.cc seed.cc sim_disk.cc sim_env.cc sim_file.cc
          sim_image.cc sim_names.cc sim_network.cc sim_node.cc sim_queue.cc sim_ring.cc
          sim_schedule.cc socket_client.cc
  DEPS  walrus::base walrus::env walrus::net walrus::net_peers
  TESTS sim_env_test.cc sim_fault_test.cc sim_image_test.cc sim_network_test.cc
)

# A program that uses one part does not link the libraries of the others.
set_target_properties(walrus_testing PROPERTIES WALRUS_BATCH_SIZE 0)
