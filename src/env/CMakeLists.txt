mr_module(env
  PUBLIC blocking_pool.h clock.h direct_writer.h env.h event_history.h event_log.h executor.h file_system.h network.h
         memory/memory_environment.h peer.h whole_file.h yield_cpu.h external_sorter.h unnamed_file.h
         check_close.h file_identity.h inherit_owner.h host_text.h own_thread.h shared_threads.h
  SOURCES address.cc blocking_pool.cc event_history.cc executor.cc external_sorter.cc file_system.cc
          unnamed_file.cc memory/memory_environment.cc memory/memory_file_system.cc
          # These three do nothing for a simulated file.
          posix/check_close.cc posix/file_identity.cc posix/inherit_owner.cc
          posix/yield_cpu.cc  # It has no observable effect, so simulations use it too.
          posix/start_thread.cc
  DEPS mr_base
  PRIVATE_DEPS OpenSSL::Crypto)

# The Linux implementation. Only poller.cc calls epoll.
set(sources
  posix/bound_socket.cc posix/connector.cc posix/errno_text.cc posix/executor_core.cc
  posix/line_writer.cc posix/posix_datagrams.cc posix/posix_env.cc posix/posix_executor.cc posix/posix_file.cc posix/posix_file_system.cc
  posix/posix_listener.cc posix/posix_stream.cc posix/process.cc posix/reactor.cc
  posix/resolver.cc posix/socket_address.cc posix/uring_writer.cc posix/control_group.cc
  posix/run_command.cc posix/own_machine.cc posix/forks.cc posix/host_process.cc
  posix/poller.cc posix/event_loop.cc posix/posix_shared_threads.cc)
mr_unite(mr_env_posix sources)
add_library(mr_env_posix STATIC ${sources})
target_precompile_headers(mr_env_posix REUSE_FROM mr_common_headers)
mr_public_headers(${MR_PUBLIC_ROOT}/env_posix env posix/line_writer.h posix/posix_env.h posix/process.h
                  posix/resolver.h posix/run_command.h posix/socket_address.h posix/own_machine.h
                  posix/host_process.h posix/posix_clock.h posix/system_random.h)
target_include_directories(mr_env_posix PRIVATE ${MR_PRIVATE_ROOT}/env
                           INTERFACE ${MR_PUBLIC_ROOT}/env_posix)
target_link_libraries(mr_env_posix
  PUBLIC mr_env absl::flat_hash_set
  PRIVATE mr_flags absl::function_ref OpenSSL::Crypto PkgConfig::URING Threads::Threads)

# A machine in memory, for tests.
mr_testing(mr_env_sim
  SOURCES sim/sim_content.cc sim/sim_direct_writer.cc sim/sim_disk.cc sim/sim_environment.cc
          sim/sim_file_system.cc sim/sim_network.cc sim/sim_timers.cc sim/sim_shared_threads.cc
  DEPS mr_env)

mr_test(env_sim_test
  SOURCES event_history_test.cc sim/sim_direct_writer_test.cc sim/sim_environment_test.cc sim/sim_file_system_test.cc
          sim/sim_network_test.cc external_sorter_test.cc
  DEPS mr_env_sim)

mr_test(env_test
  SOURCES address_test.cc blocking_pool_test.cc memory/memory_environment_test.cc posix/line_writer_test.cc
          posix/posix_executor_test.cc posix/posix_file_system_test.cc posix/posix_network_test.cc
          posix/executor_core_test.cc posix/resolver_test.cc posix/uring_writer_test.cc
          posix/run_command_test.cc posix/posix_shared_threads_test.cc unnamed_file_test.cc
  DEPS mr_env_posix mr_env_sim)
