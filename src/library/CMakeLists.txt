# Implements include/multiraft/node_host.h, keyspace.h and the headers that build on them.
mr_module(library
  SOURCES composition.cc key_value_store.cc memory_engine.cc node_host.cc reports.cc
          key_calls.cc key_watch.cc keyspace.cc keyspace_gate.cc engine_binding.cc late_calls.cc
          public_types.cc key_lock.cc key_transaction.cc optimistic_transaction.cc read_set.cc
          key_events.cc key_feed.cc key_reads.cc key_snapshot.cc stream_reader.cc
          contention.cc key_positions.cc transaction_calls.cc stopped_node.cc
          contested_keys.cc
  DEPS mr_node mr_security mr_keyspace mr_placement mr_nodes mr_cluster mr_service mr_host mr_kv mr_registry mr_state_dir mr_env mr_base
  PRIVATE_DEPS mr_client_core mr_env_posix)

mr_test(library_test REBINDS_PORTS SHARDS 3
  SOURCES library_test.cc keyspace_test.cc misuse_test.cc optimistic_transaction_test.cc
          old_cluster_test.cc contested_keys_test.cc key_feed_test.cc
  DEPS mr_library mr_env_posix)

mr_test(tuple_test SOURCES tuple_test.cc DEPS mr_library Boost::json
  DEFINES MULTIRAFT_TUPLE_VECTORS="${PROJECT_SOURCE_DIR}/clients/tuples.json")
