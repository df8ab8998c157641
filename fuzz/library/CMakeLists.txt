mr_fuzz(library_retry_text retry_text_fuzz.cc mr_library)
mr_fuzz(library_tuple tuple_fuzz.cc mr_library)
