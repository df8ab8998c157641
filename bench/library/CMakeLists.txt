mr_binary(bench_library_node SOURCES keyspace_calls.cc library_node.cc DEPS mr_library)
