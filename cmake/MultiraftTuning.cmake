# Profile-guided and link-time optimisation of the modules that every request passes through.
# scripts/build_tuned sets these. The other modules keep their flags, so ccache has them already.
set(MULTIRAFT_PROFILE "" CACHE STRING "generate or use a profile; empty: neither")
set(MULTIRAFT_TUNED_MODULES "" CACHE STRING "The modules for MULTIRAFT_PROFILE")

if(NOT MULTIRAFT_PROFILE)
  return()
elseif(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  message(FATAL_ERROR "MULTIRAFT_PROFILE needs g++")
endif()

block()
  if(MULTIRAFT_PROFILE STREQUAL "generate")
    set(flags -fprofile-generate)
    target_link_options(multiraft PRIVATE -fprofile-generate)
  elseif(MULTIRAFT_PROFILE STREQUAL "use")
    # Threads lose some counts, and what the training does not reach must stay fast.
    set(flags -fprofile-use -fprofile-correction -fprofile-partial-training -flto)
    # lld cannot read the intermediate code of g++.
    target_link_options(multiraft PRIVATE -flto=auto -fuse-ld=bfd -w)
  else()
    message(FATAL_ERROR "MULTIRAFT_PROFILE must be generate or use, not '${MULTIRAFT_PROFILE}'")
  endif()
  foreach(module ${MULTIRAFT_TUNED_MODULES})
    # The ordinary build has judged the warnings.
    target_compile_options(mr_${module} PRIVATE ${flags} -w)
  endforeach()
endblock()
