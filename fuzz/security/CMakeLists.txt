mr_fuzz(security_files files_fuzz.cc mr_security OpenSSL::Crypto)
mr_fuzz(security_session session_fuzz.cc mr_security OpenSSL::SSL OpenSSL::Crypto)
