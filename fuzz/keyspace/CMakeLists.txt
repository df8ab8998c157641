mr_fuzz(keyspace_messages messages_fuzz.cc mr_keyspace)
mr_fuzz(keyspace_questions questions_fuzz.cc mr_keyspace)
mr_fuzz(keyspace_cut cut_fuzz.cc mr_keyspace)
