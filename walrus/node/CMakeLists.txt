add_subdirectory(access)
add_subdirectory(kafka)
add_subdirectory(text)

# Puts things together and answers the admin: what is measured runs in the rooms below.
walrus_room(node
  SOURCES admin/admin_access.cc admin/admin_documents.cc admin/admin_metrics.cc
          admin/admin_server.cc config/config.cc config/config_check.cc config/config_file.cc
          disk_facts.cc disk_watch.cc config/door_settings.cc admin/exposition.cc
          admin/group_metrics.cc config/group_settings.cc
          admin/log_metrics.cc log_output.cc admin/process_facts.cc ready_watch.cc config/reload.cc
          config/kafka_options.cc
          server.cc service_manager.cc admin/status_page.cc storage.cc config/security_warnings.cc
          admin/survey.cc config/environment.cc config/settings.cc
          admin/allowed_hosts.cc admin/http_connection.cc admin/http_framer.cc
          admin/http_listener.cc admin/limit_usage.cc admin/thread_metrics.cc
          cluster/upgrade/adoption.cc cluster/cluster_facts.cc cluster/cluster_storage.cc
          cluster/upgrade/lone_catalogue.cc cluster/upgrade/lone_node.cc
          cluster/upgrade/lone_producers.cc cluster/member_metrics.cc cluster/member_pages.cc
          cluster/open_storage.cc cluster/operations.cc cluster/peer_options.cc
          cluster/peer_authentication.cc config/peer_credentials.cc
          cluster/client_fence.cc cluster/rack_check.cc cluster/repair_progress.cc
          cluster/scrub_report.cc
          cluster/stop_check.cc cluster/trace_page.cc cluster/version_admin.cc
          memory/memory_limit.cc memory/memory_manager.cc memory/memory_plan.cc
          memory/memory_report.cc memory/ring_size.cc cgroups.cc usable_cores.cc
          admin/http_message.cc admin/http_router.cc config/ephemeral.cc
          config/maintenance_settings.cc config/object_store_settings.cc
          remote/object_store_host.cc remote/object_store_report.cc remote/object_store_routes.cc
          remote/bucket_operations.cc remote/checkpoint_listing.cc remote/checkpoint_verification.cc
          admin/authentication_metrics.cc config/oauth_settings.cc
          config/share_settings.cc admin/backup_endpoints.cc
          cluster/space_check.cc config/file_watcher.cc config/listener_security.cc reloader.cc
          config/accepted_acl_file.cc config/client_security.cc config/security_files.cc
          seeds/predecessor_removal.cc seeds/seeded_start.cc seeds/stored_identity.cc
          properties/bitnami.cc properties/endpoints.cc properties/jaas.cc properties/membership.cc
          properties/property_map.cc properties/property_table.cc properties/security.cc
          properties/sources.cc properties/translation.cc config/authorizer_settings.cc
          platform/system_platform.cc
          admin/admin_page.cc admin/http_body_stream.cc admin/listings.cc admin/partition_metrics.cc
          advertised_addresses.cc config/logging_settings.cc
          admin/admin_audit.cc admin/admin_gate.cc admin/host_token_file.cc
  DEPS    walrus::base walrus::broker walrus::env walrus::net walrus::node_access walrus::node_kafka
          walrus::node_text walrus::protocol walrus::records walrus::wal
  PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json tomlplusplus::tomlplusplus PkgConfig::zlib
  TESTS   admin/admin_access_test.cc config/config_test.cc disk_watch_test.cc log_output_test.cc
          ready_watch_test.cc config/reload_test.cc service_manager_test.cc
          admin/listings_test.cc config/security_warnings_test.cc config/security_files_test.cc
          admin/allowed_hosts_test.cc admin/exposition_test.cc admin/http_framer_test.cc
          cluster/upgrade/adoption_test.cc cluster/stop_check_test.cc
          memory/memory_limit_test.cc memory/memory_plan_test.cc admin/http_message_test.cc
          config/file_watcher_test.cc properties/sources_test.cc admin/http_body_stream_test.cc
  TEST_DEPS walrus_test_node
  FUZZERS admin/http_request_fuzz.cc
)

if(WALRUS_BUILD_TESTS OR WALRUS_BUILD_FUZZ)
  add_library(walrus_test_node STATIC EXCLUDE_FROM_ALL
    testing/test_node.cc testing/test_probed_broker.cc)
  walrus_target(walrus_test_node COLD)
  target_link_libraries(walrus_test_node PUBLIC walrus_sim_platform)
endif()

# --- walrusd ---
add_executable(walrusd main.cc)
walrus_target(walrusd)
target_link_libraries(walrusd PRIVATE walrus::node CLI11::CLI11 fmt::fmt)
if(WALRUS_INSTALL)
  include(GNUInstallDirs)
  install(TARGETS walrusd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()
