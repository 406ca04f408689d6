walrus_room(harness_driver
  HEADERS driver.h external_cluster.h file_descriptor.h file_driver.h in_short.h node_place.h
          nodes.h null_driver.h program.h scratch_directory.h secrets.h settings.h shipped_files.h
          streams.h transient_clients.h command_template.h ports.h process_tree.h
          supervised_process.h preallocation.h disk_model.h
          leadership.h parallel.h share_group.h steps.h operator_client.h private_directory.h
          shell_word.h secret_patterns.h
  SOURCES driver.cc external_cluster.cc file_descriptor.cc file_driver.cc null_driver.cc program.cc
          secrets.cc settings.cc shipped_files.cc command_template.cc ports.cc process_tree.cc
          supervised_process.cc private_directory.cc secret_patterns.cc
  DEPS         walrus::base
  PRIVATE_DEPS fmt::fmt
  TESTS        settings_test.cc file_driver_test.cc shipped_files_test.cc command_template_test.cc
               supervised_process_test.cc secrets_test.cc
  TEST_DEPS    walrus::testing
)
