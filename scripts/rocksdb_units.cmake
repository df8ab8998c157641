# Included into RocksDB's own CMake project by scripts/build_rocksdb. It replaces the sources of the
# library by a few large units, because most of the time goes into the headers and templates that
# the sources share. The lists hold regular expressions for the start of a path.

# Nothing that multiraft links refers to these. The script checks that the rest is complete.
set(MR_UNUSED
  "db/(c|experimental|repair)\\.cc" db/db_impl/db_impl_follower env/fs_on_demand
  monitoring/histogram_windowing table/adaptive table/sst_file_dumper test_util/ tools/
  util/stderr_logger utilities/)
# The rest refers to these, mostly through its registries of named objects.
set(MR_USED_ANYWAY
  "utilities/(compaction_filters|counted_fs|env_timed|merge_operators|object_registry|wal_filter)"
  "utilities/(options/|table_properties_collectors/|trace/|write_batch_with_index/)"
  utilities/transactions/snapshot_checker)
# The rest calls the code of transactions only on a database that cannot exist without it. Most of
# these calls come from callbacks that the compiler inlines on speculation.
set(MR_WITHOUT_TRANSACTIONS [[
namespace ROCKSDB_NAMESPACE {
bool WritePreparedTxnDB::GetCommitEntry(uint64_t, CommitEntry64b*, CommitEntry*) const {
  std::abort();
}
void WritePreparedTxnDB::AddPrepared(uint64_t, bool) { std::abort(); }
void WritePreparedTxnDB::AddCommitted(uint64_t, uint64_t, uint8_t) { std::abort(); }
void WritePreparedTxnDB::RemovePrepared(uint64_t, size_t) { std::abort(); }
}
]])
# Static objects are never destroyed, because a node may still run while its process exits. The
# script links the calls that would register their destructors to this function.
set(MR_WITHOUT_EXIT_HANDLERS [[
extern "C" int __wrap___cxa_atexit(void (*)(void*), void*, void*) { return 0; }
]])

# These run when a database is opened, or belong to features that multiraft does not turn on.
set(MR_COLD
  "cache/(charged|clock|compressed|secondary|tiered)" db/blob/
  "db/compaction/compaction_(picker_fifo|picker_universal|service)"
  "db/db_impl/(compacted|db_impl_(debug|experimental|open|readonly|secondary))"
  "db/(attribute|coalescing|db_info|error_handler|event_helpers|forward|import|transaction_log)"
  "db/(manifest_ops|version_edit_handler|wal_)"
  "env/(env_chroot|env_encryption|file_system_tracer|fs_remap|mock)"
  logging/ "memory/(jemalloc|memkind|memory_allocator)" "memtable/(hash_|vectorrep|wbwi)"
  "monitoring/(in_memory|persistent|statistics)" options/ port/stack_trace
  "table/(cuckoo|plain|persistent_cache)" trace_replay/ "util/(ribbon|udt)"
  utilities/)

function(mr_matches path patterns result)
  set(${result} FALSE PARENT_SCOPE)
  foreach(pattern ${patterns})
    if(path MATCHES "^${pattern}")
      set(${result} TRUE PARENT_SCOPE)
    endif()
  endforeach()
endfunction()

function(mr_unit_of source result)
  mr_matches(${source} "${MR_UNUSED}" is_unused)
  mr_matches(${source} "${MR_USED_ANYWAY}" is_used_anyway)
  mr_matches(${source} "${MR_COLD}" is_cold)
  if(is_unused AND NOT is_used_anyway)
    set(unit unused)
  elseif(source MATCHES snapshot_checker) # Compactions call it for each key.
    set(unit hot_db)
  elseif(is_cold)
    set(unit cold)
  elseif(source MATCHES "^db/(db_|column_family|flush|external|compaction/|builder)")
    set(unit hot_db)
  elseif(source MATCHES "^db/")
    set(unit hot_versions)
  else()
    set(unit hot_tables)
  endif()
  set(${result} ${unit} PARENT_SCOPE)
endfunction()

function(mr_replace_sources)
  get_target_property(sources rocksdb SOURCES)
  foreach(source ${sources})
    mr_unit_of(${source} unit)
    string(APPEND text_${unit} "#include \"${source}\"\n")
  endforeach()
  string(APPEND text_hot_db "${MR_WITHOUT_TRANSACTIONS}" "${MR_WITHOUT_EXIT_HANDLERS}")
  set(units)
  foreach(unit hot_tables hot_db hot_versions cold) # The longest starts first.
    file(WRITE ${CMAKE_BINARY_DIR}/${unit}.cc "${text_${unit}}")
    list(APPEND units ${CMAKE_BINARY_DIR}/${unit}.cc)
  endforeach()
  set_source_files_properties(${CMAKE_BINARY_DIR}/cold.cc PROPERTIES COMPILE_OPTIONS -Og)
  set_target_properties(rocksdb PROPERTIES SOURCES "${units}")
endfunction()

cmake_language(DEFER DIRECTORY ${CMAKE_SOURCE_DIR} CALL mr_replace_sources)
