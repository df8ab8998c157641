mr_fuzz(server_options options_fuzz.cc mr_server mr_env_sim)
mr_fuzz(server_typed_text typed_text_fuzz.cc mr_base)
