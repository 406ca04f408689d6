walrus_room(harness_crash_points
  HEADERS call_recorder.h crash_job.h crash_search.h disk_image.h file_content.h finding.h
          model_disk.h numbered_records.h recording.h state_queue.h subject.h
  SOURCES file_content.cc disk_image.cc model_disk.cc numbered_records.cc recording.cc
          state_queue.cc finding.cc call_recorder.cc crash_search.cc server_subject.cc
          engine_subject.cc crash_job.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_faultfs walrus::harness_runner
               nlohmann_json::nlohmann_json
  PRIVATE_DEPS fmt::fmt walrus::harness_fault walrus::harness_metrics walrus::harness_scenario
               walrus::harness_workload
  LABEL        system
  TESTS        model_disk_test.cc real_ext4_test.cc
  TEST_DEPS    walrus::testing
)

if(WALRUS_BUILD_TESTS AND TARGET walrus-faultfs)
  add_dependencies(walrus_harness_crash_points_test walrus-faultfs)
  if(WALRUS_HARNESS_PROOFS)
    walrus_harness_script_test(harness.CrashPoints crash_points_test.py)
    set_tests_properties(harness.CrashPoints PROPERTIES COST 100)
  endif()
endif()
