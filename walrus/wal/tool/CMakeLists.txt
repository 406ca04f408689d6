walrus_room(wal_tool COLD
  HEADERS wal_verbs.h
  SOURCES wal_verbs.cc
  DEPS    walrus::base walrus::wal
  PRIVATE_DEPS fmt::fmt CLI11::CLI11 nlohmann_json::nlohmann_json
)

# --- walrus-wal: verify, dump and repair as a program ---
add_executable(walrus-wal main.cc)
walrus_target(walrus-wal COLD)
target_link_libraries(walrus-wal PRIVATE walrus::wal_tool fmt::fmt CLI11::CLI11)
if(WALRUS_INSTALL)
  include(GNUInstallDirs)
  install(TARGETS walrus-wal RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()
if(WALRUS_BUILD_TESTS)
  walrus_test(walrus_wal_tool_test LABEL system SOURCES walrus_wal_tool_test.cc
              DEPS walrus::wal nlohmann_json::nlohmann_json)
  add_dependencies(walrus_wal_tool_test walrus-wal)
  walrus_build_paths(walrus_wal_tool_test
    WALRUS_WAL_PATH=$<TARGET_FILE:walrus-wal>)
endif()
