mr_binary(bench_log
  SOURCES log_bench.cc
  DEPS mr_log mr_env_posix multiraft::rocksdb PkgConfig::LMDB)
mr_see_inside(bench_log)
