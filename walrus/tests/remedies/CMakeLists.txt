# Tests that follow the advice of the manual, the alerts and doctor on three brokers.
if(NOT WALRUS_BUILD_TESTS OR NOT TARGET walrusd)
  return()
endif()

set(environment WALRUSD=$<TARGET_FILE:walrusd> WALRUS_CLI=${WALRUS_E2E_CLI})
foreach(name IN ITEMS availability_test clients_test inventory_test limits_test oauth_test
                      object_store_test security_test share_groups_test startup_test storage_test)
  add_test(NAME remedies.${name}
           COMMAND ${WALRUS_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py)
  set_tests_properties(remedies.${name} PROPERTIES LABELS system TIMEOUT ${walrus_script_timeout_s}
                       SKIP_RETURN_CODE 77 ENVIRONMENT "${environment}")
endforeach()
