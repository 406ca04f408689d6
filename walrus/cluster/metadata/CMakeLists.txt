set(cluster_metadata_sources
  apply/apply_cursors.cc apply/apply_nodes.cc apply/apply_notes.cc apply/apply_segments.cc
  apply/apply_topics.cc cluster_state.cc reassignment.cc segment_list.cc cluster_version.cc
  command_codec.cc dedup_table.cc metadata.cc placement.cc snapshot_codec.cc state_check.cc
  group_index.cc note_budget.cc racks.cc partial_state.cc apply/apply_remote.cc remote_log.cc
  share_state.cc group_logs.cc coordinator_logs.cc apply/apply_topic_records.cc
  topics/partition_config.cc topics/partition_names.cc topics/topic_lookup.cc removed_brokers.cc
  topics/deletion_protection.cc
  disk_reports.cc topics/pin.cc apply/apply_restore.cc metadata_size.cc)

walrus_room(cluster_metadata
  HEADERS leader_rotation.h reassignment.h segment_list.h sparse_segment.h
          cluster_state.h cluster_version.h command.h command_codec.h command_result.h dedup_table.h
          metadata.h metadata_fields.h mutants.h placement.h snapshot_codec.h types.h
          group_index.h note_budget.h snapshot_map.h disk_reports.h
          segment_cursor.h racks.h start_offset.h partial_state.h remote_log.h share_state.h
          coordinator_logs.h group_logs.h
          output_status.h entry_classes.h removed_brokers.h topics/damage_list.h
          topics/partition_config.h topics/partition_names.h topics/topic_lookup.h
          topics/deletion_protection.h
          topics/topic_record.h topics/pin.h topics/replacement_log.h slowest_cursor.h
          metadata_size.h
  SOURCES ${cluster_metadata_sources}
  DEPS    walrus::base walrus::records
  PRIVATE_DEPS fmt::fmt
  TESTS   cluster_state_random_test.cc cluster_state_test.cc command_codec_test.cc placement_test.cc
          group_offsets_test.cc note_budget_test.cc snapshot_codec_test.cc remote_log_test.cc
          topics/topic_record_test.cc apply/completeness_test.cc topics/deletion_protection_test.cc
  TEST_DEPS walrus::testing
  BENCHES bench/remote_log_bench.cc bench/snapshot_bench.cc
  FUZZERS apply/apply_fuzz.cc
)
