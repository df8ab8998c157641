# multiraft::multiraft: one archive of the modules that implement include/multiraft, and of all that
# they link (ADR 0024). MR_LIBRARY_NEEDS lists the third-party targets that these modules link.
set(pending mr_library mr_client)
set(visited)
set(objects)
set(MR_LIBRARY_NEEDS)
while(pending)
  list(POP_FRONT pending target)
  if(target IN_LIST visited)
    continue()
  endif()
  list(APPEND visited ${target})
  if(NOT target MATCHES "^mr_")
    list(APPEND MR_LIBRARY_NEEDS ${target})
    continue()
  endif()
  get_target_property(type ${target} TYPE)
  if(type STREQUAL "STATIC_LIBRARY")
    list(APPEND objects $<TARGET_OBJECTS:${target}>)
    get_target_property(linked ${target} LINK_LIBRARIES)
    list(APPEND pending ${linked})
  endif()
endwhile()
# Only the modules themselves read these headers.
list(REMOVE_ITEM MR_LIBRARY_NEEDS Boost::headers)

add_library(libmultiraft STATIC ${objects})
add_library(multiraft::multiraft ALIAS libmultiraft)
set_target_properties(libmultiraft PROPERTIES OUTPUT_NAME multiraft EXPORT_NAME multiraft
                                              LINKER_LANGUAGE CXX)
target_compile_features(libmultiraft INTERFACE cxx_std_20)
target_include_directories(libmultiraft SYSTEM INTERFACE
                           $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
# A project that includes this one must not get the headers of our RocksDB in place of its own.
list(TRANSFORM MR_LIBRARY_NEEDS REPLACE "^multiraft::rocksdb$" "$<LINK_ONLY:multiraft::rocksdb>"
     OUTPUT_VARIABLE linked)
target_link_libraries(libmultiraft INTERFACE ${linked})
