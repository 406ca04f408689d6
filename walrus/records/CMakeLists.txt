# What a batch of records is, whoever stores, sends or reads it.
walrus_room(records
  HEADERS batch.h batch_check.h batch_copy.h batch_fields.h batch_layout.h chain_hash.h
          compression.h producer_table.h record.h record_batch.h
          record_batch_builder.h record_reader.h record_scan.h sparse_writer.h transaction_ledger.h
          key_digest.h legacy_messages.h
  SOURCES batch.cc batch_check.cc batch_copy.cc chain_hash.cc compress.cc compression.cc
          producer_table.cc record_batch.cc record_batch_builder.cc record_reader.cc record_scan.cc
          sparse_writer.cc transaction_ledger.cc key_digest.cc legacy_messages.cc gzip_reader.cc
  DEPS    walrus::base
  PRIVATE_DEPS PkgConfig::liblz4 PkgConfig::libzstd walrus::snappy PkgConfig::xxhash
               PkgConfig::isal PkgConfig::zlib fmt::fmt
  TESTS   batch_check_test.cc batch_copy_test.cc compression_test.cc producer_table_test.cc
          record_batch_test.cc record_reader_test.cc record_scan_test.cc legacy_messages_test.cc
          gzip_reader_test.cc
  TEST_DEPS walrus::testing PkgConfig::liblz4 PkgConfig::libzstd walrus::snappy
            PkgConfig::isal PkgConfig::zlib
  FUZZERS record_batch_fuzz.cc
)
