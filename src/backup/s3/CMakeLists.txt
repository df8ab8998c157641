# Backups in S3-compatible storage, for multiraftctl only. libcurl is loaded on first use.
mr_module(s3 COLD FOLDER backup/s3
  PUBLIC s3.h
  SOURCES address.cc bucket.cc client.cc credential_source.cc credentials.cc curl_library.cc
          listing.cc past_bucket.cc responses.cc role.cc signature.cc transfer.cc versions.cc
  DEPS mr_storage mr_env mr_base
  PRIVATE_DEPS absl::strings absl::time Boost::json OpenSSL::Crypto PkgConfig::EXPAT
               ${CMAKE_DL_LIBS})
target_include_directories(mr_s3 SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})

mr_test(s3_test
  SOURCES credential_source_test.cc settings_test.cc signature_test.cc versions_test.cc
  DEPS mr_s3 mr_env_sim)
