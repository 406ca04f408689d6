# Real clients against a real walrusd.
if(NOT WALRUS_BUILD_TESTS OR NOT TARGET walrusd)
  return()
endif()

pkg_check_modules(rdkafka_cpp REQUIRED IMPORTED_TARGET rdkafka++ rdkafka)
walrus_test(walrus_rdkafka_test LABEL system SOURCES librdkafka/rdkafka_test.cc
            DEPS walrus::base PkgConfig::rdkafka_cpp)
walrus_build_paths(walrus_rdkafka_test WALRUSD_PROGRAM=$<TARGET_FILE:walrusd>)
add_dependencies(walrus_rdkafka_test walrusd)

set(programs
  access_matrix_test
  access_test
  acl_enforcement_test
  admin_listener_test
  admin_token_test
  audit_log_test
  backup_completeness_test
  backup_test
  bad_client_test
  capacity_limits_test
  certificate_principals_test
  cli_cluster_test
  cli_connection_test
  cli_messages_test
  cli_system_test
  client_login_test
  client_tls_test
  cluster_identity_test
  cluster_operating_test
  cluster_refusal_test
  cluster_test
  cluster_tls_test
  peer_authentication_test
  compacted_topics_test
  compression_test
  configs_test
  containers_test
  data_directories_test
  deploy_test
  disaster_recovery_test
  doors_test
  dynamic_configs_test
  early_requests_test
  ephemeral_test
  event_loops_test
  fetch_sessions_test
  groups_test
  growth_test
  host_token_test
  kcat_test
  keeping_test
  leader_hints_test
  limits_test
  memory_budget_test
  migrate_test
  min_insync_test
  offset_expiry_test
  operating_test
  ordering_test
  power_cut_test
  produce_rules_test
  producers_test
  quota_throttling_test
  racks_test
  sick_broker_test
  resource_limits_test
  sanitizer_report_test
  times_test
  traffic_test
  transaction_rules_test
  transactions_test
  walrusd_test
  watching_test
  ../deployment/file_permissions_test
  ../deployment/listener_security_test
  ../deployment/seeds_test
  ../deployment/server_properties_test
  ../deployment/standby_service_test
  ../oauth/oauth_test
  ../operations/concurrent_copies_test
  ../operations/stale_broker_test
  ../operations/standby_test
  ../operations/tenants_test
  ../objectstore/checkpoints_test
  ../objectstore/clone_test
  ../objectstore/credentials_test
  ../objectstore/file_store_test
  ../objectstore/restore_test
  ../objectstore/tiering_test
  ../operations/full_disks_test
  ../share/share_groups_test
  ../upgrade/cluster_version_test
  ../upgrade/refilling_disk_test
  ../upgrade/secured_upgrade_test
  ../upgrade/released_access_test
  ../upgrade/released_features_test
  ../upgrade/released_test
  ../upgrade/released_transactions_test
  ../upgrade/released_version4_test
  ../upgrade/released_version5_test
  ../upgrade/released_version6_test
  ../upgrade/released_version7_test
  ../upgrade/released_version8_test
  ../upgrade/released_version9_test
  ../upgrade/released_coordinator_test
  ../upgrade/released_logged_transactions_test
  ../upgrade/released_groups_test
  ../upgrade/released_standby_test
  ../upgrade/rolling_upgrade_test
  ../upgrade/torn_topics_test
)
# These tests make the event loops work together, so scripts/check.sh also runs them with TSan.
set(threaded_programs client_tls_test cluster_test data_directories_test event_loops_test
    fetch_sessions_test file_store_test ordering_test quota_throttling_test sick_broker_test
    traffic_test
    times_test transaction_rules_test watching_test share_groups_test listener_security_test)
# TSan does not intercept the C11 threads of librdkafka, and a walrus-cli that is built with it
# crashes.
set(WALRUS_E2E_CLI "$<TARGET_FILE:walrus-cli>" CACHE STRING "The walrus-cli of the e2e tests")
set(environment WALRUSD=$<TARGET_FILE:walrusd> WALRUS_CLI=${WALRUS_E2E_CLI})
foreach(path IN LISTS programs)
  get_filename_component(name ${path} NAME)
  add_test(NAME e2e.${name}
           COMMAND ${WALRUS_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${path}.py)
  set_tests_properties(e2e.${name} PROPERTIES LABELS "system;e2e" TIMEOUT ${walrus_script_timeout_s}
                       SKIP_RETURN_CODE 77 ENVIRONMENT "${environment}")
  if(name IN_LIST threaded_programs)
    set_property(TEST e2e.${name} APPEND PROPERTY LABELS threads)
  endif()
  if(WALRUS_SANITIZE)
    # A small machine defaults to one event loop, which the build without sanitizers covers.
    set_property(TEST e2e.${name} APPEND PROPERTY ENVIRONMENT WALRUS_LOOPS=3)
  endif()
endforeach()

# Debian's clients are older than those of build/venv, and so use older versions of the APIs.
# kafka_python_test is written for kafka-python 2.
foreach(name IN ITEMS kafka_python_test transactions_test)
  add_test(NAME e2e.${name}_old_clients
           COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py)
  set_tests_properties(e2e.${name}_old_clients PROPERTIES LABELS system SKIP_RETURN_CODE 77
                       TIMEOUT ${walrus_script_timeout_s} ENVIRONMENT "${environment}")
endforeach()

# CTest starts the tests with the highest cost first, so that no long test runs alone at the end.
set_tests_properties(e2e.cluster_refusal_test e2e.cluster_tls_test e2e.full_disks_test
                     e2e.backup_test e2e.released_test PROPERTIES COST 100)

# What earlier releases left behind: of the engine, too.
add_executable(walrus_log_contents lib/log_contents.cc)
walrus_target(walrus_log_contents COLD)
target_link_libraries(walrus_log_contents PRIVATE walrus::wal fmt::fmt)
set_property(TEST e2e.released_test APPEND PROPERTY
             ENVIRONMENT "WALRUS_LOG_CONTENTS=$<TARGET_FILE:walrus_log_contents>")

set_property(TEST e2e.cluster_operating_test APPEND PROPERTY
             ENVIRONMENT "WALRUS_REPLICAS=$<TARGET_FILE:walrus-replicas>")

# Everything that the tests with the label e2e run.
add_custom_target(walrus_e2e_programs)
add_dependencies(walrus_e2e_programs walrusd walrus-cli walrus-replicas walrus_log_contents)

# The manual: its commands print what the pages show, and its generated references are current.
foreach(pages IN ITEMS Basics Operations Security)
  add_test(NAME docs.${pages}
           COMMAND ${WALRUS_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/manual_test.py ${pages})
endforeach()
add_test(NAME docs.reference
         COMMAND ${WALRUS_PYTHON} -B ${PROJECT_SOURCE_DIR}/scripts/docs/generate.py --check)
set_tests_properties(docs.Basics docs.Operations docs.Security docs.reference
                     PROPERTIES LABELS system TIMEOUT ${walrus_script_timeout_s} SKIP_RETURN_CODE 77
                     ENVIRONMENT "${environment}")
