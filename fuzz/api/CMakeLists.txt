mr_fuzz(api_body body_fuzz.cc mr_api)
mr_fuzz(api_history history_fuzz.cc mr_api mr_keyspace mr_rest)
mr_fuzz(api_path path_fuzz.cc mr_api mr_rest)
mr_fuzz(api_users users_fuzz.cc mr_api)
