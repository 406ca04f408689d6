walrus_room(compare_rocksdb
  HEADERS rocksdb_driver.h
  SOURCES log_recycling.cc log_sizing.cc rocksdb_crc32c.cc rocksdb_driver.cc rocksdb_options.cc
          rocksdb_reader.cc
  DEPS         walrus::base walrus::harness_driver
  PRIVATE_DEPS fmt::fmt walrus::harness_metrics RocksDB::rocksdb-shared
  TESTS        rocksdb_driver_test.cc
)

if(WALRUS_BUILD_TESTS AND WALRUS_HARNESS_PROOFS AND TARGET walrus-faultfs)
  walrus_harness_script_test(compare.rocksdb.WalCrash wal_crash_test.py)
endif()
