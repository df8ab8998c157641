mr_binary(bench_ycsb
  SOURCES client.cc etcd.cc multiraft.cc postgres.cc
  DEPS PkgConfig::NGHTTP2)
