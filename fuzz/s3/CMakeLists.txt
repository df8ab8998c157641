mr_fuzz(s3_address address_fuzz.cc mr_s3)
mr_fuzz(s3_credentials credentials_fuzz.cc mr_s3)
mr_fuzz(s3_responses responses_fuzz.cc mr_s3)
