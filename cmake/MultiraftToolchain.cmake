# Compiler flags shared by every target: warnings, hardening, sanitizers by option, a fast linker and
# ccache where they are installed.
option(MULTIRAFT_WERROR "Warnings are errors" OFF)
option(MULTIRAFT_HARDENING "Protect the stack, check buffers, and bind symbols at the start" ON)
option(MULTIRAFT_ASAN "AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(MULTIRAFT_TSAN "ThreadSanitizer" OFF)
option(MULTIRAFT_FUZZ "libFuzzer targets (clang only)" OFF)

if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16) OR
   (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
  message(FATAL_ERROR "multiraft needs GCC 16 or Clang 22, but ${CMAKE_CXX_COMPILER} has version "
                      "${CMAKE_CXX_COMPILER_VERSION}. Name a newer compiler in the variable CXX, "
                      "and delete ${PROJECT_BINARY_DIR}")
endif()

# A project that includes this one chooses its own tools. So does a user who names a launcher or a
# linker, or sets MULTIRAFT_CCACHE or MULTIRAFT_LLD to OFF.
if(PROJECT_IS_TOP_LEVEL)
  find_program(MULTIRAFT_CCACHE ccache)
  find_program(MULTIRAFT_LLD ld.lld)
endif()
if(MULTIRAFT_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # Without the two kinds of sloppiness ccache stores nothing that uses a precompiled header. In
  # the depend mode it does not run the preprocessor a second time.
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_DEPEND=1
                                  ${MULTIRAFT_CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${MULTIRAFT_CCACHE})
endif()
if(MULTIRAFT_LLD AND NOT CMAKE_LINKER_TYPE AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld=")
  add_link_options(-fuse-ld=lld)
endif()

add_library(mr_flags INTERFACE)
target_compile_options(mr_flags INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion
                       $<$<BOOL:${MULTIRAFT_WERROR}>:-Werror> -fno-omit-frame-pointer)
# Debian's Abseil includes <ciso646>, about which the standard library warns.
target_compile_options(mr_flags INTERFACE -Wno-cpp)
# Optimised also inside a project that has no build type.
target_compile_options(mr_flags INTERFACE $<$<CONFIG:>:-O2>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ reports false positives of this in inlined code of Abseil and the standard library.
  target_compile_options(mr_flags INTERFACE -Wno-maybe-uninitialized)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # -Wconversion is to mean what it means to g++, or code that passes there would fail here.
  target_compile_options(mr_flags INTERFACE -Wthread-safety -Wno-sign-conversion
                                            "SHELL:-Xclang -fno-pch-timestamp")
  # Debian's rapidcheck uses deprecated types, and its Abseil uses __COUNTER__.
  target_compile_options(mr_flags INTERFACE -Wno-deprecated-declarations -Wno-c2y-extensions)
  # libstdc++ asks to unroll loops that sanitized code cannot unroll.
  target_compile_options(mr_flags INTERFACE -Wno-pass-failed)
endif()

# For code that does not ship. The preset `dev` has the debug information.
add_library(mr_no_debug_info INTERFACE)
target_compile_options(mr_no_debug_info INTERFACE $<$<CONFIG:Release>:-g0>)

if(MULTIRAFT_ASAN OR MULTIRAFT_TSAN)
  set(MR_SANITIZED ON)
endif()

# The library may become part of a shared object. Executables get the same flag, because they share
# a precompiled header with it. Without interposition, functions are inlined as in a program.
target_compile_options(mr_flags INTERFACE -fPIC -fno-semantic-interposition)

if(MULTIRAFT_HARDENING AND NOT MR_SANITIZED)
  target_compile_options(mr_flags INTERFACE -fstack-protector-strong -fstack-clash-protection)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    target_compile_options(mr_flags INTERFACE -fcf-protection)
  elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    target_compile_options(mr_flags INTERFACE -mbranch-protection=standard)
  endif()
  # Distributions set a level in their flags or in their compiler. It needs optimised code.
  include(CheckCXXSourceCompiles)
  block()
    set(CMAKE_REQUIRED_FLAGS -O2)
    check_cxx_source_compiles("int main() { return _FORTIFY_SOURCE; }" MR_IS_FORTIFIED)
  endblock()
  if(NOT MR_IS_FORTIFIED)
    target_compile_options(mr_flags INTERFACE $<$<NOT:$<CONFIG:Debug>>:-D_FORTIFY_SOURCE=2>)
  endif()
  add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie>
                   LINKER:-z,relro,-z,now,-z,noexecstack)
endif()

if(MULTIRAFT_ASAN)
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all)
  add_link_options(-fsanitize=address,undefined)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    # The checks multiply the code, and the quick code generator saves a third of the time for it.
    add_compile_options("SHELL:-mllvm -fast-isel" "SHELL:-mllvm -optimize-regalloc=false")
  endif()
endif()
if(MULTIRAFT_TSAN)
  add_compile_options(-fsanitize=thread)
  add_link_options(-fsanitize=thread)
endif()
if(MULTIRAFT_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
