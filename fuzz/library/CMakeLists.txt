mr_fuzz(library_retry_text retry_text_fuzz.cc mr_library)
