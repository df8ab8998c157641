mr_binary(bench_floor
  SOURCES floor_bench.cc
  DEPS PkgConfig::URING)
