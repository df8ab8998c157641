# Users, and what they may do.
mr_module(auth
  PUBLIC authorizer.h grant.h token.h user_table.h
  SOURCES authorizer.cc grant.cc token.cc user_table.cc
  DEPS mr_base
  PRIVATE_DEPS OpenSSL::Crypto)

mr_test(auth_test SOURCES authorizer_test.cc user_table_test.cc DEPS mr_auth)
