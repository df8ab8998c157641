#include "kv/rocks/staged_tables.h"

#include "base/coverage.h"

namespace multiraft::kv {

StagedTables::~StagedTables() {
  writer_.reset();
  engine_.remove_files(paths_);
}

Status StagedTables::add(const std::string& key, std::string_view value) {
  MR_RETURN_IF_ERROR(begin_row());
  return written(writer_->Put(key, to_slice(value)));
}

Status StagedTables::erase(const std::string& key) {
  MR_RETURN_IF_ERROR(begin_row());
  return written(writer_->Delete(key));
}

Status StagedTables::end_file() {
  if (writer_ == nullptr) return Status::ok();
  const rocksdb::Status status = writer_->Finish();
  writer_.reset();
  return written(status);
}

Status StagedTables::install(const std::string& position_key, const std::string& position,
                             const std::vector<DbSpan>& old_spans, bool in_memtable) {
  // Use separate files: one from the positions up to a tablet would overlap with all groups.
  MR_RETURN_IF_ERROR(end_file());
  MR_RETURN_IF_ERROR(add(position_key, position));
  MR_RETURN_IF_ERROR(end_file());
  for (const DbSpan& span : old_spans) {
    MR_RETURN_IF_ERROR(begin_row());
    MR_RETURN_IF_ERROR(written(writer_->DeleteRange(to_slice(span.begin), to_slice(span.end))));
    MR_RETURN_IF_ERROR(end_file());
  }
  if (in_memtable) MR_RETURN_IF_ERROR(engine_.flush());
  MR_RETURN_IF_ERROR(engine_.ingest(paths_));
  paths_.clear();
  return Status::ok();
}

Status StagedTables::begin_row() {
  if (writer_ != nullptr) {
    if (writer_->FileSize() < file_bytes_) return Status::ok();
    MR_COVERAGE("kv: restore into several files");
    MR_RETURN_IF_ERROR(end_file());
  }
  paths_.push_back(engine_.staging_path());
  writer_ =
      std::make_unique<rocksdb::SstFileWriter>(engine_.staging_options(), engine_.rocks_options());
  return from_rocks(writer_->Open(paths_.back()), "create " + paths_.back());
}

Status StagedTables::written(const rocksdb::Status& status) const {
  return status.ok() ? Status::ok() : from_rocks(status, "write " + paths_.back());
}

}  // namespace multiraft::kv
