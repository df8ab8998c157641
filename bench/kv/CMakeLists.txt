mr_binary(bench_kv SOURCES kv_bench.cc DEPS mr_kv benchmark::benchmark benchmark::benchmark_main)
mr_see_inside(bench_kv)

mr_binary(bench_rate_limit SOURCES rate_limit_bench.cc DEPS mr_kv multiraft::rocksdb)
mr_see_inside(bench_rate_limit)
