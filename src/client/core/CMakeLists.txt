# What multiraftctl and the embedded library share, although only one of them uses HTTP.
mr_module(client_core COLD FOLDER client/core
  PUBLIC lock.h resume_point.h
  SOURCES lock.cc tuple.cc
  DEPS mr_base)

mr_test(client_core_test SOURCES client_core_test.cc DEPS mr_client_core)
