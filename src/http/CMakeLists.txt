# Beast is in parser.cc only.
mr_module(http
  PUBLIC access_stats.h answer_queue.h body_buffer.h body_stream.h bundle.h chunks.h connection.h
         exchange.h message.h server.h uri.h connection_set.h parser.h hosts.h
  SOURCES access_stats.cc answer_queue.cc bundle.cc chunks.cc connection.cc exchange.cc message.cc
          output.cc parser.cc server.cc timeouts.cc uri.cc connection_set.cc hosts.cc
  DEPS mr_env mr_base
  PRIVATE_DEPS Boost::headers)
target_compile_definitions(mr_http PRIVATE ${MR_PRIVATE_BOOST})

mr_test(http_test
  SOURCES bundle_test.cc connection_set_test.cc parser_test.cc stream_test.cc uri_test.cc
  DEPS mr_http mr_env_sim)
