mr_module(keyspace
  PUBLIC member_choice.h peers.h remote_ranges.h retry.h router.h
         watch/part_source.h watch/watches.h
  SOURCES member_choice.cc
  DEPS mr_service mr_kv mr_env mr_base)
