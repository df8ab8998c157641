mr_test(split_model_test SOURCES split_model_test.cc split_node.cc DEPS mr_kv_testing)
mr_test(merge_model_test SOURCES merge_model_test.cc DEPS mr_kv_testing)
set_tests_properties(split_model_test merge_model_test PROPERTIES LABELS ci)
