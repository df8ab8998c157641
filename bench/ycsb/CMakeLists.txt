mr_binary(bench_ycsb
  SOURCES client.cc etcd.cc multiraft.cc postgres.cc stream.cc
  DEPS PkgConfig::NGHTTP2 OpenSSL::SSL OpenSSL::Crypto)
