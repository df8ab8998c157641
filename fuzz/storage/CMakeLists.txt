mr_fuzz(storage_packed packed_fuzz.cc mr_storage)
mr_fuzz(storage_parts parts_fuzz.cc mr_storage_testing mr_env_sim)
mr_fuzz(storage_key key_fuzz.cc mr_storage mr_env_sim)
