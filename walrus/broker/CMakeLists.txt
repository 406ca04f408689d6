walrus_room(broker
  HEADERS broker.h broker_options.h call_codec.h cluster_broker.h cluster_notebook.h core.h
          counters.h latency_histogram.h notes.h outcomes.h proposer.h timed_env.h turns.h types.h
          worker_pool.h cancel_scope.h leader_probe.h call_router.h
          groups/consumer_group.h groups/group_types.h groups/groups.h
          groups/kept_groups.h groups/offsets.h partition/abort_search.h partition/batch_cursor.h
          partition/expiry.h partition/local_reads.h partition/partition.h
          partition/partition_trim.h partition/placed_batches.h partition/reader.h
          partition/tail_cache.h partition/time_index.h partition/waiting_room.h text/put_queue.h
          text/record_service.h text/records.h text/shared_cursor.h topics/cluster_configs.h
          topics/dynamic_defaults.h
          topics/topic_config_table.h topics/topic_names.h topics/topic_uuids.h
          topics/reassignments.h partition/sparse_rollover.h topics/topic_checks.h
          transactions/pending_offsets.h transactions/transaction.h
          transactions/transaction_coordinator.h transactions/transaction_types.h
          transactions/transactional_ids.h transactions/check_queue.h
          transactions/open_transaction_index.h
          upgrade/group_offsets.h upgrade/offset_record.h mutants.h
          partition/fetch_gaps.h partition/record_validation.h partition/segment_summary.h
          groups/group_world.h groups/held_partitions.h groups/offset_expiry.h
          groups/offset_writer.h groups/subscription.h groups/target_assignment.h
          partition/partition_appender.h partition/partition_reader.h
          partition/partition_transactions.h partition/partition_watches.h
          partition/time_search.h shards/partition_directory.h partition/shared_offsets.h
          partition/partition_view.h partition/end_reader.h partition/append.h
          partition/epoch_search.h
          partition/append_forwarder.h partition/recompressor.h partition/transaction_waits.h
          remote/bucket.h remote/checkpoint_format.h remote/object_format.h remote/remote_context.h
          remote/remote_status.h remote/remote_storage.h remote/restore.h remote/uploader.h
          remote/checkpoint_writer.h remote/cleaner.h remote/cluster_cut.h remote/object_filler.h
          remote/tiering_plan.h remote/bucket_owner.h remote/location_check.h remote/offloader.h
          remote/checkpoint_reader.h remote/extent_damage.h remote/topic_restorer.h
          remote/upkeep/checkpoint_expiry.h remote/upkeep/recaller.h remote/writer_fence.h
          remote/offset_refill.h
          share/share_config.h share/share_context.h share/share_coordinator.h share/share_group.h
          share/share_groups.h share/share_options.h share/share_request.h share/share_sessions.h
          share/state_writer.h groups/group_operations.h share/state_client.h
          groups/logs/group_router.h groups/logs/offset_scan.h partition/known_transactions.h
          transactions/commit_hold.h transactions/transaction_queries.h
          transactions/transaction_request.h transactions/logs/transaction_entries.h
          coordinator/coordinator_state.h
  SOURCES call_codec.cc call_router.cc cluster_broker.cc compaction/compaction.cc
          compaction/compaction_plan.cc compaction/compactor.cc compaction/key_sieve.cc
          compaction/key_table.cc
          groups/consumer_group.cc groups/consumer_group_host.cc groups/consumer_group_image.cc
          groups/group.cc groups/group_image.cc groups/group_kept.cc groups/group_operations.cc
          groups/group_world.cc groups/groups.cc groups/groups_consumer.cc groups/kept_groups.cc
          groups/offset_expiry.cc groups/offset_writer.cc groups/offsets.cc groups/offsets_feed.cc
          groups/target_assignment.cc groups/topic_lists.cc leader_probe.cc outcomes.cc
          partition/abort_search.cc partition/append_forwarder.cc partition/batch_cursor.cc
          partition/end_reader.cc partition/epoch_search.cc partition/expiry.cc
          partition/expiry_search.cc
          partition/fetch_gaps.cc partition/partition.cc partition/partition_appender.cc
          partition/partition_reader.cc partition/partition_transactions.cc
          partition/partition_trim.cc partition/partition_view.cc partition/partition_watches.cc
          partition/placed_batches.cc partition/read_leases.cc partition/reader.cc
          partition/recompressor.cc partition/record_validation.cc partition/replica_selector.cc
          partition/replica_status.cc partition/tail_cache.cc partition/time_index.cc
          partition/time_search.cc partition/transaction_waits.cc partition/waiting_room.cc
          proposer.cc remote/bucket.cc remote/checkpoint_format.cc remote/checkpoint_writer.cc
          remote/cleaner.cc remote/cluster_cut.cc remote/extent_cache.cc remote/object_commit.cc
          remote/object_filler.cc remote/object_format.cc remote/offloader.cc
          remote/partition_cuts.cc remote/remote_context.cc remote/remote_reader.cc
          remote/remote_storage.cc remote/tiering_plan.cc remote/uploader.cc
          shards/cluster_loop_broker.cc shards/partition_directory.cc shards/shard_broker.cc
          shards/shard_client.cc share/batch_run.cc share/dead_letters.cc share/delivery_window.cc
          share/share_config.cc share/share_context.cc share/share_coordinator.cc
          share/share_exchange.cc share/share_group.cc share/share_groups.cc
          share/share_operations.cc share/share_partition.cc share/share_sessions.cc
          share/state_writer.cc text/put_queue.cc text/records.cc text/shared_cursor.cc timed_env.cc
          topics/cluster_configs.cc topics/reassignments.cc topics/topic_config_table.cc
          topics/topic_uuids.cc transactions/implicit_adds.cc transactions/markers.cc
          transactions/open_transaction_index.cc transactions/pending_offsets.cc
          transactions/transaction.cc transactions/transaction_coordinator.cc
          transactions/transaction_requests.cc transactions/transaction_views.cc
          transactions/transactional_id_removal.cc transactions/transactional_ids.cc types.cc
          worker_pool.cc coordinator/coordinator_log.cc coordinator/coordinator_runtime.cc
          coordinator/coordinator_state.cc share/state_client.cc share/state_service.cc
          groups/logs/group_calls.cc groups/logs/group_entries.cc groups/logs/group_mover.cc
          groups/logs/group_router.cc groups/logs/log_offsets.cc groups/logs/offset_scan.cc
          groups/logs/read_floors.cc groups/offset_views.cc groups/logs/pending_audit.cc
          partition/known_transactions.cc transactions/transaction_queries.cc
          transactions/logs/logged_ids.cc transactions/logs/logged_transactions.cc
          transactions/logs/transaction_calls.cc transactions/logs/transaction_entries.cc
  COLD_SOURCES
          groups/migration/classic_members.cc groups/migration/consumer_protocol.cc
          groups/migration/protocol_change.cc remote/bucket_owner.cc remote/checkpoint_reader.cc
          remote/extent_damage.cc remote/location_check.cc remote/offset_refill.cc remote/restore.cc
          remote/topic_restorer.cc remote/topics/history_loader.cc remote/topics/stored_topic.cc
          remote/upkeep/bucket_scrubber.cc remote/upkeep/checkpoint_expiry.cc
          remote/upkeep/object_rewrite.cc remote/upkeep/recaller.cc
          remote/upkeep/replica_discarder.cc remote/upkeep/rewriter.cc remote/writer_fence.cc
          topics/assignments.cc topics/data_directories.cc topics/pending_change.cc
          topics/dynamic_defaults.cc
          topics/remote_configs.cc topics/start_offsets.cc topics/topic_admin.cc
          topics/topic_checks.cc topics/topic_conversion.cc topics/topic_defaults.cc
          topics/topic_finisher.cc topics/topic_requests.cc topics/topic_updater.cc
          transactions/logs/transaction_mover.cc transactions/transaction_administration.cc
          transactions/forced_abort.cc upgrade/group_offsets.cc upgrade/offset_record.cc
  DEPS    walrus::base walrus::cluster_member walrus::cluster_segments walrus::env walrus::net
          walrus::objectstore walrus::protocol walrus::records walrus::wal
  PRIVATE_DEPS fmt::fmt
  TESTS   call_codec_test.cc cluster_broker_test.cc topics/cluster_configs_test.cc
          compaction/compaction_test.cc groups/consumer_group_test.cc groups/group_image_test.cc
          groups/groups_random_test.cc groups/groups_test.cc latency_histogram_test.cc
          partition/local_reads_test.cc upgrade/offset_record_test.cc outcomes_test.cc
          partition/placed_batches_test.cc testing/test_world.cc partition/time_index_test.cc
          timed_env_test.cc partition/times_test.cc topics/topic_names_test.cc
          transactions/implicit_adds_test.cc
          transactions/pending_offsets_test.cc transactions/transactional_ids_test.cc
          transactions/open_transactions_test.cc transactions/producer_expiry_test.cc
          topics/topic_uuids_test.cc transactions/transactions_test.cc turns_test.cc
          partition/only_copy_test.cc partition/tail_cache_test.cc partition/waiting_room_test.cc
          text/shared_cursor_test.cc partition/replica_status_test.cc
          partition/read_leases_test.cc topics/reassignments_test.cc topics/placement_test.cc
          groups/large_groups_test.cc groups/offset_expiry_test.cc
          groups/migration/protocol_change_test.cc transactions/epoch_bump_test.cc
          topics/topics_test.cc topics/topic_admin_test.cc topics/topic_updater_test.cc
          topics/requested_configs_test.cc groups/metadata_limit_test.cc
          shards/shards_test.cc
          remote/bucket_safety_test.cc remote/bucket_test.cc remote/extent_cache_test.cc
          remote/object_format_test.cc remote/restore_test.cc remote/tiering_test.cc
          remote/topics/topic_restore_test.cc remote/upkeep/upkeep_test.cc
          remote/offset_refill_test.cc remote/writer_fence_test.cc
          coordinator/coordinator_state_test.cc share/continued_states_test.cc
          share/share_test.cc groups/group_operations_test.cc cluster_notebook_test.cc
          compaction/lost_outputs_test.cc compaction/compaction_plan_test.cc
          compaction/key_sieve_test.cc
          groups/logs/group_entries_test.cc groups/logs/group_logs_test.cc
          transactions/logs/logged_transactions_test.cc
          cancel_scope_test.cc peer_questions_test.cc
          groups/offset_writer_test.cc partition/recompression_test.cc
  TEST_DEPS walrus::testing
  FUZZERS call_fuzz.cc compaction/compaction_fuzz.cc transactions/transaction_fuzz.cc
          upgrade/offset_record_fuzz.cc
)

# The same tests, with the partitions in other shards than the main one.
if(WALRUS_BUILD_TESTS)
  # One process would run alone for minutes at the end of a run with sanitizers.
  foreach(part RANGE 3)
    add_test(NAME broker.sharded.${part} COMMAND walrus_broker_test --gtest_brief=1)
    set_tests_properties(broker.sharded.${part} PROPERTIES LABELS unit TIMEOUT 1200 COST 50
      ENVIRONMENT "WALRUS_SHARDS=3;GTEST_TOTAL_SHARDS=4;GTEST_SHARD_INDEX=${part}")
  endforeach()
endif()
