# The HTTP client. Beast is in response_parser.cc only.
mr_module(client
  PUBLIC access.h address_order.h address_state.h attempt.h caller.h cluster_pin.h cluster_time.h
         connection.h credential_files.h endpoint.h event_stream.h hedge_timer.h host_names.h
         node_memory.h policy.h problem.h response_parser.h
  SOURCES caller.cc client.cc connection.cc endpoint.cc response_parser.cc problem.cc access.cc
          attempt.cc cluster_pin.cc credential_files.cc event_stream.cc hedge_timer.cc
          address_order.cc host_names.cc node_memory.cc policy.cc
  DEPS mr_env mr_base
  PRIVATE_DEPS mr_http mr_security mr_env_posix Boost::headers)
target_compile_definitions(mr_client PRIVATE ${MR_PRIVATE_BOOST})

mr_test(client_test
  SOURCES caller_test.cc endpoint_test.cc response_parser_test.cc attempt_test.cc client_test.cc
          credential_files_test.cc event_stream_test.cc hedge_timer_test.cc host_names_test.cc
          node_memory_test.cc policy_test.cc response_table_test.cc
  DEPS mr_client mr_env_sim mr_env_posix mr_security Boost::json
  DEFINES MULTIRAFT_POLICY_TABLE="${PROJECT_SOURCE_DIR}/clients/policy.json"
          MULTIRAFT_RESPONSE_TABLE="${PROJECT_SOURCE_DIR}/clients/responses.json")
