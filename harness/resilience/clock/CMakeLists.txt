# The library runs inside other people's servers, so it gets no sanitizer and no precompiled header.
add_library(walrus-clock MODULE clock_preload.cc)
# Packaging tools clear the execute permission of *.so files, but the harness requires it.
set_target_properties(walrus-clock PROPERTIES PREFIX "" SUFFIX "")
target_compile_features(walrus-clock PRIVATE cxx_std_23)
target_include_directories(walrus-clock PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_options(walrus-clock PRIVATE -Wall -Wextra -fno-threadsafe-statics)
target_link_options(walrus-clock PRIVATE LINKER:--as-needed)
if(WALRUS_INSTALL AND WALRUS_HARNESS_PROOFS)
  include(GNUInstallDirs)
  install(PROGRAMS $<TARGET_FILE:walrus-clock> DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/walrus)
endif()

walrus_room(harness_clock COLD
  HEADERS clock_page.h node_clocks.h
  SOURCES node_clocks.cc
  DEPS         walrus::base walrus::harness_driver
  PRIVATE_DEPS fmt::fmt
  LABEL        system
  TESTS        node_clocks_test.cc
)
add_dependencies(walrus_harness_clock walrus-clock)
walrus_build_paths(walrus_harness_clock
  WALRUS_CLOCK_LIBRARY_PATH=$<TARGET_FILE:walrus-clock>)
