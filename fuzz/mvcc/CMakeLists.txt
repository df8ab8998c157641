mr_fuzz(mvcc_store store_fuzz.cc mr_mvcc)
mr_fuzz(mvcc_receipt receipt_fuzz.cc mr_mvcc)
