cmake_minimum_required(VERSION 4.4)
project(walrus VERSION 0.6.0 LANGUAGES C CXX
        DESCRIPTION "Crash-safe distributed log and the harness that proves it")

if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "Walrus needs GCC 16 or newer, but ${CMAKE_CXX_COMPILER} is version "
    "${CMAKE_CXX_COMPILER_VERSION}. Set CC and CXX to a newer one, and configure with --fresh. "
    "See \"Toolchain\" in walrus/docs/operations/install.md.")
endif()
# There are no C++ modules, and the search for them would preprocess every file a second time.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

option(WALRUS_BUILD_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(WALRUS_BUILD_BENCH "Build the benchmarks" ${PROJECT_IS_TOP_LEVEL})
option(WALRUS_BUILD_FUZZ "Build the libFuzzer targets (clang only)" OFF)
option(WALRUS_BUILD_HARNESS "Build walrus-harness and its drivers" ${PROJECT_IS_TOP_LEVEL})
option(WALRUS_BUILD_SERVER "Build walrusd, its tools and what they stand on, beside the engine"
       ${PROJECT_IS_TOP_LEVEL})
option(WALRUS_HARNESS_PROOFS "walrus-harness also breaks systems and judges what survived" ON)
option(WALRUS_UNITY "Compile a room's sources a few at a time: faster from nothing" OFF)
option(WALRUS_INSTALL "Install libraries, headers and package files" ${PROJECT_IS_TOP_LEVEL})
option(WALRUS_WERROR "Treat warnings in our code as errors, as the presets of check.sh do" OFF)
option(WALRUS_USE_MOLD "Link with mold if it is installed, as the presets of check.sh do" OFF)
set(WALRUS_COLD_FLAGS -O1 CACHE STRING "Optimisation of the code that is not on the data path")
set(WALRUS_SANITIZE "" CACHE STRING "Sanitizers for all our code, e.g. address,undefined")
set(WALRUS_FUZZ_SECONDS 15 CACHE STRING "How long ctest runs each fuzzer")
set(WALRUS_COMPARE_ROCKSDB AUTO CACHE STRING "Driver for RocksDB: AUTO, ON or OFF")
set(WALRUS_COMPARE_KAFKA AUTO CACHE STRING "Drivers of Kafka and walrusd: AUTO, ON or OFF")
set(WALRUS_COMPARE_UPSTREAM AUTO CACHE STRING "Driver for the original crate: AUTO, ON or OFF")

if(WALRUS_BUILD_TESTS OR WALRUS_BUILD_BENCH OR WALRUS_BUILD_FUZZ OR WALRUS_BUILD_HARNESS)
  set(WALRUS_BUILD_SERVER ON)  # They use parts of it.
endif()

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/scripts/cmake)
include(WalrusDependencies)
include(WalrusRoom)
include(WalrusVersion)

if(WALRUS_BUILD_TESTS OR WALRUS_BUILD_FUZZ)
  enable_testing()
endif()

add_subdirectory(walrus)
if(WALRUS_BUILD_HARNESS)
  add_subdirectory(harness)
  add_subdirectory(compare)
endif()

if(WALRUS_INSTALL)
  include(WalrusInstall)
  walrus_install(base env wal)
endif()
