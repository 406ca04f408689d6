walrus_room(cluster_member
  HEADERS operations/balance_report.h operations/lost_replicas.h operations/seal_preview.h
          batch_limit.h joining/claims.h joining/first_member.h member.h partition_host.h trace.h
          shards/shard_link.h health/health_reporter.h scrub/scrub_types.h
          member_file.h min_in_sync_restorer.h settings.h disks/store_layout.h
          disks/replica_location.h voter_selection.h jobs.h
          joining/join_message.h joining/seed_discovery.h
          joining/seed_registry.h
  SOURCES calls.cc disks/replica_mover.cc disks/replica_placement.cc disks/shard_stores.cc
          disks/space_monitor.cc disks/store_host.cc health/health_reporter.cc member.cc
          member_impl.cc member_peers.cc partition_host.cc proposals.cc raft_host.cc raft_reads.cc
          scrub/replica_scrub.cc scrub/scrubber.cc segment_host.cc segment_reads.cc
          shards/frame_router.cc shards/shard.cc shards/shard_map.cc shards/shard_set.cc
          shards/storage_status.cc snapshots/snapshot_taker.cc snapshots/snapshot_transfer.cc
          trace.cc
  COLD_SOURCES
          departure.cc disks/reserve_file.cc disks/store_layout.cc joining/admission.cc
          joining/claims.cc joining/first_member.cc joining/join_message.cc joining/joining.cc
          joining/seed_discovery.cc joining/seed_registry.cc joining/voter_changes.cc member_file.cc
          member_registration.cc min_in_sync_restorer.cc operation_codec.cc
          operations/balance_report.cc
          operations/decommissioner.cc operations/evacuation.cc operations/lost_replicas.cc
          operations/power_failure_notice.cc operations/removal_checks.cc operations/seal_preview.cc
          operations/unclean_sealer.cc operators.cc settings.cc version_upgrade.cc
          voter_selection.cc
  DEPS    walrus::base walrus::cluster_segments walrus::env walrus::net walrus::net_peers
          walrus::raft walrus::raft_storage
          walrus::cluster_store walrus::wal
  FUZZERS joining/join_fuzz.cc
)
if(WALRUS_BUILD_TESTS)
  walrus_test(walrus_cluster_member_test LABEL unit
              SOURCES joining/claims_test.cc departure_test.cc joining/join_test.cc member_test.cc
                      operators_test.cc
                      scrub/scrubber_test.cc operations/balance_report_test.cc
                      replica_limit_test.cc test_members.cc trace_test.cc version_upgrade_test.cc
                      snapshots/metadata_log_test.cc voter_selection_test.cc jobs_test.cc
                      shards/shard_map_test.cc disks/disks_test.cc
                      calls_test.cc operations/decommission_test.cc
                      disks/full_disks_test.cc joining/seed_discovery_test.cc power_failure_test.cc
                      disks/coordinator_reserve_test.cc
              DEPS walrus::cluster_member walrus::testing)
  walrus_test(walrus_cluster_threads_test LABEL unit SOURCES test_members.cc threads_test.cc
              DEPS walrus::cluster_member walrus::testing)
endif()
