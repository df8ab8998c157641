# The JSON responses of the HTTP interface, as structs that the server and the tools share.
mr_module(responses
  PUBLIC all.h backups.h bytes_text.h cluster.h fields.h groups.h history.h json_fields.h keys.h
         access.h fences.h nodes.h operations.h placement.h problem.h reader.h recovery.h restores.h writer.h
         top_ranges.h
  SOURCES bytes_text.cc json_fields.cc writer.cc
  DEPS mr_base Boost::headers Boost::json)

mr_test(responses_test
  SOURCES bytes_text_test.cc responses_test.cc
  DEPS mr_responses)
