mr_fuzz(state_dir_files files_fuzz.cc mr_state_dir mr_cluster)
