mr_binary(bench_first_write SOURCES first_write.cc)
