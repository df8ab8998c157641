mr_module(linearizability
  PUBLIC checker.h history.h
  SOURCES checker.cc history.cc
  DEPS mr_base Boost::json absl::flat_hash_map absl::flat_hash_set)
mr_test(linearizability_test SOURCES checker_test.cc history_test.cc DEPS mr_linearizability)
mr_binary(linearizability_check SOURCES linearizability_check.cc DEPS mr_linearizability)

# The checker is itself checked on histories whose verdict is known: our own always, and the
# published ones if MULTIRAFT_PUBLIC_TESTS names them.
add_test(NAME linearizability_histories
  COMMAND linearizability_check --expect ${CMAKE_CURRENT_SOURCE_DIR}/testdata)
mr_test_with_files(linearizability_conformance histories linearizability_check --expect)
