mr_module(etcd_snapshot COLD FOLDER etcd/snapshot
  PUBLIC bolt_writer.h exporter.h importer.h sha256.h unpack.h
  SOURCES bolt_format.cc bolt_reader.cc bolt_writer.cc exporter.cc importer.cc
          schema.cc sha256.cc unpack.cc zip_directory.cc
  DEPS mr_kv mr_env mr_base
  PRIVATE_DEPS mr_mvcc mr_etcd_api absl::strings OpenSSL::Crypto PkgConfig::ZLIB)

mr_test(etcd_snapshot_test SOURCES snapshot_test.cc unpack_test.cc
  DEPS mr_etcd_snapshot mr_mvcc mr_env_sim)
