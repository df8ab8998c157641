mr_fuzz(watch_poll poll_fuzz.cc mr_keyspace)
mr_fuzz(watch_text text_fuzz.cc mr_keyspace mr_rest)
