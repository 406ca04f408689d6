# A project of its own, which knows walrus only as an installed package or by its git URL.
cmake_minimum_required(VERSION 4.4)
project(walrus_consumer LANGUAGES CXX)

if(WALRUS_URL)
  include(FetchContent)
  FetchContent_Declare(walrus GIT_REPOSITORY ${WALRUS_URL} GIT_TAG HEAD)
  FetchContent_MakeAvailable(walrus)
else()
  find_package(walrus 0.1 REQUIRED)
endif()
add_executable(consumer main.cc)
target_link_libraries(consumer PRIVATE walrus::wal)
