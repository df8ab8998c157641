mr_fuzz(http_http http_fuzz.cc mr_http)
mr_fuzz(http_bundle bundle_fuzz.cc mr_http)
