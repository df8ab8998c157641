# The HTTP client. Beast is in response_parser.cc only.
mr_module(client
  PUBLIC access.h caller.h cluster_time.h connection.h endpoint.h problem.h response_parser.h
  SOURCES caller.cc client.cc connection.cc endpoint.cc response_parser.cc problem.cc access.cc
  DEPS mr_env mr_base
  PRIVATE_DEPS mr_http mr_security mr_env_posix Boost::headers)

mr_test(client_test
  SOURCES caller_test.cc endpoint_test.cc response_parser_test.cc
  DEPS mr_client mr_env_sim)
