# mr_embed(TARGET NAME FILE): compiles FILE into TARGET, as `std::string_view
# multiraft::embedded::NAME()`. This file is also the script that writes the source.
if(CMAKE_SCRIPT_MODE_FILE)
  file(READ ${FILE} bytes HEX)
  string(REGEX REPLACE "(..)" "'\\\\x\\1'," bytes "${bytes}")
  file(WRITE ${OUTPUT} "#include <string_view>
namespace multiraft::embedded {
std::string_view ${NAME}() {
  static constexpr char kBytes[] = {${bytes} 0};
  return {kBytes, sizeof kBytes - 1};
}
}
")
  return()
endif()

function(mr_embed target name file)
  cmake_path(ABSOLUTE_PATH file)
  set(output ${CMAKE_CURRENT_BINARY_DIR}/embedded/${name}.cc)
  add_custom_command(OUTPUT ${output} DEPENDS ${file} VERBATIM
    COMMAND ${CMAKE_COMMAND} -DNAME=${name} -DFILE=${file} -DOUTPUT=${output}
            -P ${CMAKE_CURRENT_FUNCTION_LIST_FILE})
  target_sources(${target} PRIVATE ${output})
endfunction()
