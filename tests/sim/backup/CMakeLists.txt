# The sanitizers cannot follow threads that switch their stacks and replace their locks.
if(MR_SANITIZED)
  return()
endif()

mr_testing(mr_backup_sim_machine SOURCES location.cc process.cc scheduler.cc DEPS mr_client mr_storage)
mr_testing(mr_backup_sim_cluster
  SOURCES cluster.cc cluster_api.cc connection.cc key_api.cc route.cc
  DEPS mr_backup_sim_machine mr_api mr_backup mr_client mr_agent Boost::json absl::strings)
mr_binary(backup_sim
  SOURCES applications.cc blocking.cc comparison.cc faults.cc agents.cc histories.cc judge.cc main.cc
          restores.cc rollbacks.cc scene.cc settings.cc surroundings.cc tool.cc world.cc
  DEPS mr_backup_sim_cluster mr_cli ${MR_ALLOCATOR})
foreach(symbol
    # blocking.cc replaces these functions, on which Mutex and Condition are built.
    pthread_mutex_lock pthread_mutex_unlock pthread_cond_clockwait
    _ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE
    _ZNSt18condition_variable10notify_oneEv _ZNSt18condition_variable10notify_allEv
    _ZNSt6chrono3_V212steady_clock3nowEv
    # surroundings.cc replaces these, through which a command reaches the world.
    _ZN9multiraft6client11make_clientERNS_3env11EnvironmentENS0_6AccessERKNS0_7OptionsE
    _ZN9multiraft2s311open_bucketERNS_3env11EnvironmentERKNS0_7OptionsE fgets isatty)
  target_link_options(backup_sim PRIVATE LINKER:--wrap=${symbol})
endforeach()

add_test(NAME backup_sim COMMAND backup_sim --seeds 38)
# Each change of a file has two steps, so an odd stride crashes both before and after changes.
add_test(NAME backup_sim_crashes COMMAND backup_sim --crashes --seeds 1 --stride 17)
# Seeds that have found errors: after --adopt-epoch, health reported the older points as lost, and
# of two sets that were saved at once, the agent relied on another one than a restore.
foreach(seed 83 362)
  add_test(NAME backup_sim_${seed} COMMAND backup_sim --first ${seed} --seeds 1)
endforeach()
# In an adopted epoch, a set of groups before the first segment of a turn counted for epoch 1.
add_test(NAME backup_sim_copies_20 COMMAND backup_sim --schedule copies --first 20 --seeds 1)
set_tests_properties(backup_sim backup_sim_crashes PROPERTIES TIMEOUT 900 COST 50)
