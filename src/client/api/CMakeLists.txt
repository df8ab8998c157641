# The typed client of the tools: one function per route, and one loop that retries.
mr_module(client_api COLD FOLDER client/api
  PUBLIC backups.h streams.h
         access.h keys.h placement.h recovery.h
         call.h cluster.h failure.h field_types.h groups.h history.h retry.h
  SOURCES call.cc failure.cc keys.cc retry.cc
  DEPS mr_responses mr_env mr_base Boost::json
  PRIVATE_DEPS mr_client)

mr_test(client_api_test SOURCES client_api_test.cc DEPS mr_client_api mr_client mr_env_posix)
