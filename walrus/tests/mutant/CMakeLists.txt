# --- walrusd-mutant: walrusd with deliberate defects, for the mutation matrix; never installed ---
if(WALRUS_BUILD_TESTS)
  set(walrus ${PROJECT_SOURCE_DIR}/walrus)
  add_executable(walrusd-mutant mutant_main.cc defects.cc ${walrus}/node/main.cc)
  walrus_target(walrusd-mutant COLD)
  set_target_properties(walrusd-mutant PROPERTIES
                        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/walrus/node)
  set_source_files_properties(${walrus}/node/main.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON
                              COMPILE_DEFINITIONS main=walrusd_main)
  target_link_libraries(walrusd-mutant PRIVATE walrus::node CLI11::CLI11 fmt::fmt)
  walrus_use_mutants(walrusd-mutant)
endif()
