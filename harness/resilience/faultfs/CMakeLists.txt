walrus_room(harness_faultfs
  HEADERS disk_throttle.h fault_disk.h node_disks.h private_mounts.h volume.h undo_log.h
          inode_table.h call_trace.h
  SOURCES fault_disk.cc fault_rules.cc private_mounts.cc sync_interceptor.cc undo_log.cc
          disk_throttle.cc node_disks.cc volume.cc call_trace.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_history walrus::harness_metrics
  PRIVATE_DEPS fmt::fmt walrus::harness_network
  LABEL        system
  TESTS        disk_throttle_test.cc fault_disk_test.cc node_disks_test.cc
               private_mounts_test.cc
)

# --- walrus-faultfs: the file system itself ---
pkg_check_modules(fuse3 QUIET IMPORTED_TARGET fuse3)
if(fuse3_FOUND)
  add_executable(walrus-faultfs directory_log.cc fault_fs.cc fault_fs_calls.cc faultfs_main.cc
                 inode_table.cc sync_scope.cc volume_server.cc)
  walrus_target(walrus-faultfs)
  target_compile_definitions(walrus-faultfs PRIVATE FUSE_USE_VERSION=312)
  target_link_libraries(walrus-faultfs PRIVATE walrus::harness_faultfs PkgConfig::fuse3 fmt::fmt)
  walrus_build_paths(walrus_harness_faultfs
    WALRUS_FAULTFS_PATH=$<TARGET_FILE:walrus-faultfs>)
  if(WALRUS_INSTALL)
    include(GNUInstallDirs)
    install(TARGETS walrus-faultfs RUNTIME DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/walrus)
  endif()
  if(WALRUS_BUILD_TESTS)
    add_dependencies(walrus_harness_faultfs_test walrus-faultfs)
  endif()
else()
  message(STATUS "libfuse3 was not found: walrus-harness is built without power cuts")
  walrus_build_paths(walrus_harness_faultfs WALRUS_FAULTFS_PATH=)
endif()
