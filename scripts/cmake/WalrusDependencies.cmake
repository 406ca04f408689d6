# Every library comes from the system; nothing is fetched while configuring.
# scripts/setup.sh installs them; scripts/cmake/walrusConfig.cmake.in names those a consumer needs.
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
find_package(fmt CONFIG REQUIRED)
pkg_check_modules(liburing REQUIRED IMPORTED_TARGET liburing)
pkg_check_modules(isal REQUIRED IMPORTED_TARGET libisal)

# Defines walrus::<name> for a library that has a pkg-config module on some systems and only a CMake
# package on others.
function(walrus_find_library name module package package_target)
  pkg_check_modules(pc_${name} QUIET IMPORTED_TARGET ${module})
  if(pc_${name}_FOUND)
    add_library(walrus::${name} ALIAS PkgConfig::pc_${name})
  else()
    find_package(${package} CONFIG REQUIRED)
    add_library(walrus::${name} ALIAS ${package_target})
  endif()
endfunction()

# --- what only the server and its tools need ---
if(WALRUS_BUILD_SERVER)
  walrus_find_library(httplib cpp-httplib httplib httplib::httplib)
  walrus_find_library(snappy snappy Snappy Snappy::snappy)
  pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
  pkg_check_modules(re2 REQUIRED IMPORTED_TARGET re2)
  # Its -pthread would not fit the headers that are compiled once for all.
  set_property(TARGET PkgConfig::re2 PROPERTY INTERFACE_COMPILE_OPTIONS "")
  foreach(library IN ITEMS libcurl liblz4 libzstd pugixml zlib)
    pkg_check_modules(${library} REQUIRED IMPORTED_TARGET ${library})
  endforeach()
  # asio has neither a CMake package nor a .pc file.
  find_path(WALRUS_ASIO_INCLUDE_DIR asio.hpp REQUIRED)
  add_library(walrus_asio INTERFACE)
  add_library(walrus::asio ALIAS walrus_asio)
  target_include_directories(walrus_asio SYSTEM INTERFACE ${WALRUS_ASIO_INCLUDE_DIR})
  # Whether asio allocates with aligned_alloc() depends on what a file includes before it; files
  # that differ would free each other's memory in the wrong way.  So none does.
  target_compile_definitions(walrus_asio INTERFACE ASIO_STANDALONE ASIO_NO_DEPRECATED
                                                   ASIO_DISABLE_STD_ALIGNED_ALLOC)
  target_link_libraries(walrus_asio INTERFACE Threads::Threads)
  pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET rdkafka)
  pkg_check_modules(libedit REQUIRED IMPORTED_TARGET libedit)
  find_package(nlohmann_json CONFIG REQUIRED)
  find_package(tomlplusplus CONFIG REQUIRED)
  find_package(CLI11 CONFIG REQUIRED)
  find_package(OpenSSL REQUIRED COMPONENTS SSL Crypto)
endif()

if(WALRUS_BUILD_TESTS)
  find_package(GTest CONFIG REQUIRED)
  # scripts/setup.sh installs the tests' Python packages there.
  find_program(WALRUS_PYTHON python3 HINTS ${PROJECT_SOURCE_DIR}/build/venv/bin NO_CACHE REQUIRED)
endif()
if(WALRUS_BUILD_BENCH)
  find_package(benchmark CONFIG REQUIRED)
endif()
if(WALRUS_BUILD_TESTS OR WALRUS_BUILD_BENCH)
  find_package(mimalloc CONFIG REQUIRED)
endif()
if(WALRUS_BUILD_HARNESS)
  find_package(yaml-cpp CONFIG REQUIRED)
endif()

# Several presets and repeated checks compile the same text: let ccache answer when it is there.
# With paths relative to the clone, so that another clone has the same text; and by the headers that
# the compiler names, which spares the first build a run of the preprocessor for each file.
find_program(WALRUS_CCACHE ccache)
if(PROJECT_IS_TOP_LEVEL AND WALRUS_CCACHE AND NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER)
  # The compiler allocates much memory in small pieces, so huge pages and larger caches speed it up.
  set(tunables hugetlb=1 top_pad=67108864 tcache_count=1000)
  list(JOIN tunables :glibc.malloc. tunables)
  # ccache does not recognise GCC behind a script, and then shares no precompiled headers.
  set(compiler_type auto)
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    set(compiler_type gcc)
  endif()
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=true
                                  CCACHE_DEPEND=true GLIBC_TUNABLES=glibc.malloc.${tunables}
                                  CCACHE_SLOPPINESS=pch_defines,time_macros
                                  CCACHE_COMPILERTYPE=${compiler_type} ${WALRUS_CCACHE})
endif()
