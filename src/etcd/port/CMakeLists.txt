# Only the server links this, so the library and the simulator need neither nghttp2 nor HTTP.
mr_module(etcd_port FOLDER etcd/port
  PUBLIC ports.h frame_tracker.h
  SOURCES rate_limit.cc gateway.cc gateway_request.cc json_mapping.cc ports.cc relay.cc store_port.cc
          grpc_health.cc json_converter.cc json_pieces.cc memory_gate.cc
  DEPS mr_grpc mr_http mr_env mr_base
  PRIVATE_DEPS mr_etcd_api mr_security Boost::json)

mr_test(etcd_port_test SOURCES relay_test.cc DEPS mr_etcd_port mr_env_sim)
