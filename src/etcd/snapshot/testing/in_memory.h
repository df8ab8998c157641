#pragma once
// Imports and exports without a disk or an engine, for the tests and the fuzzer.

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "env/sim/sim_environment.h"
#include "etcd/snapshot/exporter.h"
#include "etcd/snapshot/importer.h"
#include "etcd/snapshot/unpack.h"

namespace multiraft::etcd_snapshot::testing {

struct ImportedStore final : kv::StoreRows {
  Contents contents;
  std::map<std::string, std::string, std::less<>> rows;

  Result<std::string_view> find(std::string_view key) override {
    const auto found = rows.find(key);
    return found == rows.end() ? std::string_view() : std::string_view(found->second);
  }
  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    auto row = rows.lower_bound(start);
    while (row != rows.end() && row->first < end && visit(row->first, row->second)) ++row;
    return Status::ok();
  }
  uint64_t bytes_used() const {
    uint64_t bytes = 0;
    for (const auto& [key, row] : rows) bytes += key == "m" ? 0 : key.size() + row.size();
    return bytes;
  }
};

/// Does not check the hash. Asserts that a file which passes the checks can also be read.
inline Result<ImportedStore> import_bytes(std::string_view bytes, size_t sort_buffer_bytes = 200) {
  env::SimEnvironment env;
  MR_RETURN_IF_ERROR(env.file_system().create_directories("work"));
  MR_RETURN_IF_ERROR(env.file_system().write_file_atomically("work/db", bytes));
  const auto file = env.file_system().open("work/db", env::OpenMode::kRead);
  const auto importer = Importer::open(env, **file, {"work", true, sort_buffer_bytes});
  if (!importer) return importer.status();
  ImportedStore store;
  store.contents = (*importer)->contents();
  const Status read = (*importer)->for_each_row([&](std::string_view key, std::string_view row) {
    MR_ASSERT(store.rows.empty() || store.rows.rbegin()->first < key);
    store.rows.emplace(key, row);
    return Status::ok();
  });
  MR_ASSERT(read.is_ok());
  return store;
}

/// Any file that begins with "snap" counts as a snapshot. Asserts that no file is left behind.
inline Result<std::string> unpack_bytes(std::string_view bytes, uint64_t bytes_max) {
  env::SimEnvironment env;
  MR_RETURN_IF_ERROR(env.file_system().create_directories("work"));
  MR_RETURN_IF_ERROR(env.file_system().write_file_atomically("work/db", bytes));
  const auto file =
      unpack(env, std::move(*env.file_system().open("work/db", env::OpenMode::kRead)),
             {"work", bytes_max, [](std::string_view start) { return start.starts_with("snap"); }});
  MR_ASSERT(env.file_system().list("work")->size() == 1);
  if (!file) return file.status();
  std::string unpacked(*(*file)->size(), '\0');
  MR_RETURN_IF_ERROR((*file)->read_at(0, std::span(unpacked)).status());
  return unpacked;
}

inline Result<std::string> export_bytes(kv::StoreRows& rows) {
  Exporter exporter("settings");
  std::string file;
  while (!exporter.is_done()) {
    const Result<std::string> piece = exporter.step(rows);
    if (!piece) return piece.status();
    file += *piece;
  }
  MR_ASSERT(file.size() == exporter.total_bytes());
  return file;
}

}  // namespace multiraft::etcd_snapshot::testing
