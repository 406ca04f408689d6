walrus_room(client_backup COLD
  HEADERS copy_records.h manifest.h observer.h partitions.h records_file.h restore.h store.h take.h
          new_topics.h record_sender.h survey.h migration/acl_mirror.h migration/batch_fetcher.h
          migration/migration.h migration/record_mirror.h
  SOURCES between_commits.cc committed_batches.cc copy_records.cc manifest.cc new_topics.cc
          partitions.cc record_sender.cc records_file.cc restore.cc send_records.cc store.cc
          survey.cc take.cc migration/acl_mirror.cc migration/batch_fetcher.cc
          migration/migration.cc migration/record_comparison.cc migration/record_mirror.cc
          migration/topic_mirror.cc
  DEPS    walrus::base walrus::env walrus::protocol walrus::client
  PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json
  TESTS   manifest_test.cc store_test.cc
  TEST_DEPS walrus::testing fmt::fmt
  FUZZERS backup_fuzz.cc
)
