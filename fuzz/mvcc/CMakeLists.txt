mr_fuzz(mvcc_store store_fuzz.cc mr_mvcc)
