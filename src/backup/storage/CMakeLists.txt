# Where the files of backups are kept, and how they are compressed and encrypted.
mr_module(storage COLD FOLDER backup/storage
  PUBLIC names.h packing.h parts.h spool.h storage.h
  SOURCES cipher.cc directory.cc key_file.cc names.cc packed_format.cc packing.cc parts.cc
          spool.cc storage.cc
  DEPS mr_env mr_base absl::function_ref
  PRIVATE_DEPS absl::strings OpenSSL::Crypto PkgConfig::ZSTD)

mr_testing(mr_storage_testing SOURCES testing/memory_storage.cc DEPS mr_storage)
mr_test(storage_test
  SOURCES directory_test.cc packing_test.cc parts_test.cc spool_test.cc
  DEPS mr_storage_testing mr_env_posix mr_env_sim absl::strings)
