mr_module(server COLD
  PUBLIC config_file.h heap_trimmer.h logging.h memory_plan.h options.h security_plan.h server.h
         start_warnings.h
  SOURCES address_wait.cc descriptor_plan.cc disk_budget.cc logging.cc memory_plan.cc metrics.cc
          node_options.cc node_reporter.cc options.cc process_watch.cc restore_job.cc server.cc
          config_file.cc heap_trimmer.cc security_plan.cc store_ports.cc restored_copy.cc
          memory_meter.cc flag_units.cc start_warnings.cc setting_sources.cc history_metrics.cc backup_metrics.cc
  DEPS mr_node mr_security mr_rest mr_service mr_upkeep mr_cluster mr_kv mr_host mr_env_posix mr_base
  PRIVATE_DEPS mr_etcd_port mr_api mr_backup mr_client mr_agent mr_legacy mr_registry mr_state_dir absl::flags
               absl::flags_reflection spdlog::spdlog
               prometheus-cpp::core)
target_link_libraries(mr_server PRIVATE mr_commit)
target_compile_definitions(mr_server PRIVATE MULTIRAFT_VERSION="${MR_VERSION}")

mr_binary(multiraft SOURCES main.cc DEPS mr_server mr_state_dir ${MR_ALLOCATOR})
mr_test(server_test
  SOURCES address_wait_test.cc cpu_meter_test.cc descriptor_plan_test.cc memory_plan_test.cc
          disk_budget_test.cc options_test.cc process_watch_test.cc restored_copy_test.cc
          flag_units_test.cc
  DEPS mr_server mr_env_posix mr_env_sim)
if(MR_ALLOCATOR)
  mr_test(heap_trimmer_test SOURCES heap_trimmer_test.cc DEPS mr_server ${MR_ALLOCATOR})
endif()
