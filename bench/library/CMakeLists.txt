mr_binary(bench_library_node SOURCES library_node.cc DEPS mr_library)
