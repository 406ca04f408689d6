add_subdirectory(clock)
add_subdirectory(network)
add_subdirectory(faultfs)
add_subdirectory(fault)
add_subdirectory(history)
add_subdirectory(crash_points)

if(WALRUS_BUILD_TESTS AND WALRUS_HARNESS_PROOFS)
  walrus_harness_script_test(harness.Replay subcommands/replay_test.py Replay)
  walrus_harness_script_test(harness.Shrink subcommands/replay_test.py Shrink)
  walrus_harness_script_test(harness.Explore subcommands/replay_test.py Explore)
endif()

walrus_room(harness_resilience COLD
  HEADERS subcommands/prover.h
  SOURCES group_member.cc judgement.cc matrix.cc page_frame.cc proof_bundle.cc proof_consumer.cc
          proof_runner.cc proof_writer.cc prove.cc prove_job.cc subcommands/prover.cc
          conditions/emulated_testbed.cc
          run_headline.cc node_health.cc timeouts.cc clients/recovery_wait.cc
          clients/write_progress.cc
          run_page.cc suite_page.cc time_charts.cc time_plot.cc ageing/ageing_findings.cc
          ageing/ageing_report.cc
          ageing/curve_charts.cc ageing/resource_sampler.cc clients/producer_churn.cc
          clients/run_builder.cc
          clients/side_load.cc clients/topic_churn.cc clients/writer_records.cc fault_runner.cc
          explore/explorer.cc explore/fault_schedule.cc losses/loss_table.cc
          power_cut_section.cc
          availability/availability.cc availability_charts.cc
          availability/availability_text.cc availability/cluster_measures.cc
          availability/cluster_monitor.cc availability/leader_timeline.cc
          outages/outage_picture.cc availability/service_gaps.cc clients/load_burst.cc
          explore/crash_report.cc explore/crash_stage.cc
          explore/failure_signature.cc subcommands/replay_comparison.cc
          explore/delta_debugging.cc explore/shrinker.cc explore/trial.cc
          explore/search_budget.cc
          clients/field_checksums.cc clients/record_processor.cc ending/checked_promises.cc
          final_crash.cc ending/final_crash_plan.cc final_reads.cc judgement_report.cc
          explore/operation_choice.cc operator/operation_stream.cc operator/random_operator.cc
          steps/step_scheduler.cc
  DEPS         walrus::base walrus::harness_cli walrus::harness_driver walrus::harness_history
               walrus::harness_metrics walrus::harness_network walrus::harness_report
               walrus::harness_runner walrus::harness_scenario walrus::harness_workload
               nlohmann_json::nlohmann_json
  PRIVATE_DEPS fmt::fmt walrus::harness_clock walrus::harness_crash_points
               walrus::harness_fault walrus::harness_faultfs walrus::harness_streams
               walrus::harness_hosts
  TESTS        group_member_test.cc judgement_test.cc matrix_test.cc prove_test.cc
               clients/writer_records_test.cc run_page_test.cc ageing/ageing_findings_test.cc
               steps/step_scheduler_test.cc
               timeouts_test.cc clients/recovery_wait_test.cc
               explore/failure_signature_test.cc explore/delta_debugging_test.cc
               clients/churn_test.cc ageing/resource_sampler_test.cc explore/fault_schedule_test.cc
               losses/loss_table_test.cc availability/availability_test.cc
               clients/load_burst_test.cc power_cut_section_test.cc promises_test.cc
               explore/operation_choice_test.cc
  TEST_DEPS    walrus::harness_streams walrus::testing
)

if(WALRUS_BUILD_TESTS AND TARGET walrusd)
  walrus_harness_script_test(harness.steps steps/steps_test.py $<TARGET_FILE:walrusd>)
endif()
