# The sanitizers cannot follow threads that switch their stacks and replace their locks.
if(MR_SANITIZED)
  return()
endif()

mr_testing(mr_backup_sim_machine SOURCES location.cc process.cc scheduler.cc DEPS mr_storage)
mr_testing(mr_backup_sim_cluster
  SOURCES cluster.cc cluster_api.cc connection.cc
  DEPS mr_backup_sim_machine mr_api mr_backup mr_client mr_continuous Boost::json absl::strings)
mr_binary(backup_sim
  SOURCES blocking.cc comparison.cc faults.cc followers.cc judge.cc main.cc restores.cc scene.cc settings.cc
          world.cc
  DEPS mr_backup_sim_cluster ${MR_ALLOCATOR})
# blocking.cc replaces these functions, on which Mutex and Condition are built.
foreach(symbol pthread_mutex_lock pthread_mutex_unlock pthread_cond_clockwait
               _ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE
               _ZNSt18condition_variable10notify_oneEv _ZNSt18condition_variable10notify_allEv
               _ZNSt6chrono3_V212steady_clock3nowEv)
  target_link_options(backup_sim PRIVATE LINKER:--wrap=${symbol})
endforeach()

add_test(NAME backup_sim COMMAND backup_sim)
add_test(NAME backup_sim_crashes COMMAND backup_sim --crashes --seeds 1)
# Seeds that have found errors: a record that claimed points without a registry, one that claimed a
# point which retention removed while the clock went back, and a deleted group that SIGTERM missed.
foreach(seed 347 505 2889)
  add_test(NAME backup_sim_${seed} COMMAND backup_sim --first ${seed} --seeds 1)
endforeach()
set_tests_properties(backup_sim backup_sim_crashes PROPERTIES TIMEOUT 900)
