# The interface of a call needs no library, so services do not link nghttp2.
mr_public_headers(${MR_PUBLIC_ROOT}/grpc_call grpc call.h)
add_library(mr_grpc_call INTERFACE)
target_include_directories(mr_grpc_call INTERFACE ${MR_PUBLIC_ROOT}/grpc_call)
if(NOT MULTIRAFT_PROGRAMS)
  return()
endif()

# nghttp2 is in connection.cc and refusal.cc only, zlib in gzip.cc.
mr_module(grpc
  PUBLIC call.h connection.h served_call.h refusal.h
  SOURCES connection.cc served_call.cc request_head.cc gzip.cc refusal.cc
  DEPS mr_admission mr_env mr_base
  PRIVATE_DEPS PkgConfig::NGHTTP2 PkgConfig::ZLIB)

mr_test(grpc_test
  SOURCES connection_test.cc
  DEPS mr_grpc mr_env_sim PkgConfig::NGHTTP2)
