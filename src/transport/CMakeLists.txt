mr_module(transport
  PUBLIC transport.h
  SOURCES connection/acceptor.cc connection/connection_limits.cc connection/connector.cc
          connection/frame_reader.cc messages/held_writes.cc messages/inbound_connection.cc
          messages/outbound_connection.cc messages/send_queue.cc messages/worker_transport.cc rpc/rpc_client.cc
          rpc/rpc_server.cc snapshot/chunk_codec.cc snapshot/chunk_window.cc snapshot/incoming_snapshot.cc
          snapshot/outgoing_snapshot.cc snapshot/snapshot_receive_connection.cc
          snapshot/snapshot_streams.cc transport.cc
  DEPS mr_nodes mr_wire mr_admission mr_env mr_base absl::flat_hash_map absl::flat_hash_set
  PRIVATE_DEPS PkgConfig::ZSTD)

mr_testing(mr_transport_testing
  SOURCES testing/test_node.cc
  DEPS mr_transport mr_env_posix)

mr_test(transport_test REBINDS_PORTS
  SOURCES connection/handshake_test.cc connection/old_nodes_test.cc
          call_tags_test.cc contact_test.cc messages/send_budget_test.cc messages/send_queue_test.cc
          messages/send_queue_tenants_test.cc
          rollback_test.cc rpc/rpc_test.cc snapshot/chunk_codec_test.cc snapshot/chunk_window_test.cc
          snapshot/receiver_pace_test.cc snapshot/snapshot_stream_test.cc transport_test.cc
          ../nodes/boot_table_test.cc
  DEPS mr_transport_testing)
