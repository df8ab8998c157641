# protoc writes etcd/api/NAME.pb.h and .pb.cc. They are system headers for their users, and compiled
# without warnings, in two units: the messages of frequent calls, and the others for size.
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
set(frequent key_value rpc)
set(rare auth cluster election lock storage)
set(inputs)
set(outputs)
foreach(unit frequent rare)
  set(text "")
  foreach(name ${${unit}})
    list(APPEND inputs ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto)
    list(APPEND outputs ${generated}/etcd/api/${name}.pb.h ${generated}/etcd/api/${name}.pb.cc)
    # Every generated source has file-local variables of these names.
    string(APPEND text "#define schemas ${name}_schemas\n"
                       "#define file_default_instances ${name}_instances\n"
                       "#include \"etcd/api/${name}.pb.cc\"\n"
                       "#undef schemas\n#undef file_default_instances\n")
  endforeach()
  file(CONFIGURE OUTPUT ${generated}/${unit}.cc CONTENT "@text@" @ONLY)
endforeach()
add_custom_command(OUTPUT ${outputs} DEPENDS ${inputs} VERBATIM
  COMMAND protobuf::protoc --proto_path=${PROJECT_SOURCE_DIR}/src --cpp_out=${generated} ${inputs}
  COMMENT "Generating the messages of the etcd API")
set_source_files_properties(${outputs} PROPERTIES HEADER_FILE_ONLY ON)
set_source_files_properties(${generated}/rare.cc PROPERTIES COMPILE_OPTIONS -Os)

add_library(mr_etcd_messages STATIC EXCLUDE_FROM_ALL
  ${generated}/frequent.cc ${generated}/rare.cc ${outputs})
target_include_directories(mr_etcd_messages SYSTEM PUBLIC ${generated})
target_link_libraries(mr_etcd_messages PUBLIC protobuf::libprotobuf PRIVATE mr_flags)
target_compile_options(mr_etcd_messages PRIVATE -w -g0)

mr_module(etcd_api FOLDER etcd/api
  PUBLIC errors.h parse_cost.h validation.h
  SOURCES parse_cost.cc validation.cc
  DEPS mr_etcd_messages
  PRIVATE_DEPS absl::btree)

mr_test(etcd_api_test SOURCES parse_cost_test.cc validation_test.cc DEPS mr_etcd_api mr_base)
