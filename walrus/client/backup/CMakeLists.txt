walrus_room(client_backup COLD
  HEADERS copy_records.h fetch_pacer.h manifest.h new_topics.h observer.h partitions.h
          record_sender.h records_file.h restore.h retention.h store.h survey.h take.h
          migration/acl_mirror.h migration/batch_fetcher.h migration/group_mirror.h
          migration/migration.h migration/options.h migration/record_comparison.h
          migration/record_mirror.h migration/topic_mirror.h
  SOURCES between_commits.cc committed_batches.cc config_translation.cc copy_records.cc
          fetch_pacer.cc manifest.cc new_topics.cc partitions.cc permissions.cc record_sender.cc
          records_file.cc restore.cc retention.cc send_records.cc store.cc survey.cc take.cc
          migration/acl_mirror.cc migration/active_groups.cc migration/batch_fetcher.cc
          migration/group_mirror.cc migration/migration.cc migration/record_comparison.cc
          migration/record_mirror.cc migration/topic_mirror.cc copy_groups.cc principals.cc
  DEPS    walrus::base walrus::env walrus::protocol walrus::client
  PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json
  TESTS   manifest_test.cc store_test.cc
  TEST_DEPS walrus::testing fmt::fmt
  FUZZERS backup_fuzz.cc
)
