if(MULTIRAFT_PROGRAMS)
  mr_binary(storage_tool SOURCES storage_tool.cc DEPS mr_s3 mr_storage mr_env_posix)
endif()
