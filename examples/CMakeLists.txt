# The examples know the library only as it is installed. docs/use/library.md has the commands.
cmake_minimum_required(VERSION 4.4)
project(multiraft_examples LANGUAGES CXX)

find_package(multiraft 0.2 REQUIRED)

# Further ones, given by the test that builds them.
set(MORE_EXAMPLES "" CACHE STRING "Sources besides those of this folder")

foreach(source 01_single_group.cc 02_multi_group.cc 03_on_disk_state_machine.cc 04_embedded_kv.cc
               05_sharded_keyspace.cc ${MORE_EXAMPLES})
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE multiraft::multiraft)
  target_compile_options(${name} PRIVATE -Wall -Wextra)
endforeach()
