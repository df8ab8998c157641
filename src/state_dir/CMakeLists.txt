mr_module(state_dir COLD
  PUBLIC epoch_file.h init_marker.h known_nodes.h node_identity.h repair.h
  SOURCES epoch_file.cc init_marker.cc known_nodes.cc node_identity.cc repair.cc
  DEPS mr_wire mr_env mr_base)

mr_test(state_dir_test
  SOURCES epoch_file_test.cc init_marker_test.cc node_identity_test.cc repair_test.cc
  DEPS mr_state_dir mr_env_sim)
