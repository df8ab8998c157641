# What multiraft-log says about a node's directory.
mr_module(inspect COLD
  PUBLIC log_walker.h read_only_files.h report.h to_json.h
  SOURCES log_walker.cc print_text.cc report.cc to_json.cc
  DEPS mr_log mr_host mr_kv mr_registry mr_state_dir mr_raft mr_env mr_base
  PRIVATE_DEPS mr_api Boost::headers Boost::json)

mr_binary(multiraft-log SOURCES main.cc DEPS mr_inspect mr_env_posix mr_commit)
target_compile_definitions(multiraft-log PRIVATE MULTIRAFT_VERSION="${MR_VERSION}")
mr_test(inspect_test
  SOURCES inspect_test.cc
  DEPS mr_inspect mr_log_testing)
