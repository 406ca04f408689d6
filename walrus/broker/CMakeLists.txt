walrus_room(broker
  HEADERS batch_cursor.h broker.h cluster_broker.h cluster_configs.h consumer_group.h counters.h
          expiry.h group_offsets.h group_types.h groups.h latency_histogram.h notes.h
          offset_record.h record_service.h shared_cursor.h time_index.h timed_env.h
          topic_config_table.h topic_names.h topic_uuids.h transactions.h turns.h types.h
          waiting_room.h worker_pool.h
  SOURCES abort_search.cc assignments.cc assignors.cc batch_cursor.cc call_codec.cc
          cluster_broker.cc cluster_configs.cc compaction.cc compaction_plan.cc compactor.cc
          consumer_group.cc consumer_group_image.cc expiry.cc group.cc group_image.cc group_kept.cc
          group_offsets.cc groups.cc groups_consumer.cc kept_groups.cc key_sieve.cc offset_record.cc
          offsets.cc outcomes.cc partition.cc partition_read.cc partition_transactions.cc
          partition_trim.cc placed_batches.cc proposer.cc put_queue.cc reader.cc records.cc
          shared_cursor.cc time_index.cc time_search.cc timed_env.cc topic_config_table.cc
          topic_names.cc topic_uuids.cc topics.cc transaction.cc transaction_coordinator.cc
          transaction_views.cc types.cc waiting_room.cc worker_pool.cc offsets_feed.cc
          tail_cache.cc
  DEPS    walrus::base walrus::cluster_member walrus::cluster_segments walrus::env walrus::net
          walrus::protocol walrus::records walrus::wal
  TESTS   call_codec_test.cc cluster_broker_test.cc cluster_configs_test.cc compaction_test.cc
          consumer_group_test.cc group_image_test.cc groups_random_test.cc groups_test.cc
          latency_histogram_test.cc local_reads_test.cc offset_record_test.cc outcomes_test.cc
          placed_batches_test.cc test_world.cc time_index_test.cc timed_env_test.cc times_test.cc
          topic_names_test.cc topic_uuids_test.cc transactions_test.cc turns_test.cc
          only_copy_test.cc tail_cache_test.cc waiting_room_test.cc
  TEST_DEPS walrus::testing
  FUZZERS call_fuzz.cc offset_record_fuzz.cc
)
