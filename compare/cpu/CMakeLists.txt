# The client of scripts/measure/scale/cpu_loads.py.  It sends prepared batches, so it saturates a
# broker with far less CPU time than a client library needs.
add_executable(walrus-cpu-load broker_connection.cc consumer.cc load.cc main.cc prepared_batches.cc)
walrus_target(walrus-cpu-load)
target_link_libraries(walrus-cpu-load PRIVATE walrus::client CLI11::CLI11 fmt::fmt)

if(WALRUS_BUILD_TESTS)
  # The client fails on any error response, and if a consumer misses or repeats an offset.
  add_test(NAME compare.cpu_loads
           COMMAND ${WALRUS_PYTHON} -B ${PROJECT_SOURCE_DIR}/scripts/measure/scale/cpu_loads.py
                   --walrusd $<TARGET_FILE:walrusd> --client $<TARGET_FILE:walrus-cpu-load>
                   --loops 1 3 --rounds 1 --scale 0.1 usual catch-up commits transactions)
  set_tests_properties(compare.cpu_loads PROPERTIES LABELS system TIMEOUT 600)
endif()
