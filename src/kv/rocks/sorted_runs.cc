#include "kv/rocks/sorted_runs.h"

#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <utility>

#include "base/progress.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

/// Each run takes a file descriptor and a block of memory, so this many runs of the same size are
/// merged into one. The largest command then has fewer than 20 at a time.
constexpr size_t kRunsMergedAtOnce = 8;
constexpr std::string_view kReadingRuns = "read the spilled changes of a store";

rocksdb::Options options_for_runs(const rocksdb::Options& database) {
  // The index of a run stays in memory and has one key for each block, so blocks must be much
  // larger than the longest key.
  rocksdb::BlockBasedTableOptions table;
  table.no_block_cache = true;
  table.block_size = 32 * limits::kKiB;
  table.index_block_restart_interval = 16;
  rocksdb::Options options;
  options.env = database.env;
  options.info_log = database.info_log;
  options.compression = database.compression;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

}  // namespace

/// One file. It is written with begin(), put() and finish(), and read afterwards.
class SortedRuns::Run {
 public:
  Run(RocksEngine& engine, const rocksdb::Options& options, int merges)
      : engine_(engine), options_(options), path_(engine.staging_path()), merges_(merges) {}
  ~Run() {
    finder_.reset();
    reader_.reset();
    writer_.reset();
    engine_.remove_files({path_});
  }
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  Status begin() {
    writer_.emplace(engine_.staging_options(), options_, nullptr, /*invalidate_page_cache=*/false);
    return written(writer_->Open(path_));
  }
  Status put(std::string_view key, std::string_view row) {
    Progress::note();
    if (spans_.empty() || !key.starts_with(std::string_view(spans_.back().first).substr(0, 1))) {
      spans_.push_back({std::string(key), {}});
    }
    spans_.back().last = key;
    return written(writer_->Put(to_slice(key), to_slice(row)));
  }
  Status finish() {
    MR_RETURN_IF_ERROR(written(writer_->Finish()));
    writer_.reset();
    reader_.emplace(options_);
    return from_rocks(reader_->Open(path_), "open " + path_);
  }

  /// How many times its rows have been merged.
  int merges() const { return merges_; }
  /// False if it has no key from `first` to `last`, both included.
  bool may_have(std::string_view first, std::optional<std::string_view> last) const {
    return std::ranges::any_of(spans_, [&](const Span& span) {
      return first <= span.last && (!last || span.first <= *last);
    });
  }
  std::unique_ptr<rocksdb::Iterator> new_iterator() {
    return std::unique_ptr<rocksdb::Iterator>(reader_->NewIterator(rocksdb::ReadOptions()));
  }
  /// An iterator that is kept, because it need not read its current block again.
  rocksdb::Iterator& finder() {
    if (finder_ == nullptr) finder_ = new_iterator();
    return *finder_;
  }

 private:
  struct Span {
    std::string first;
    std::string last;
  };

  Status written(const rocksdb::Status& status) const {
    return status.ok() ? Status::ok() : from_rocks(status, "write " + path_);
  }

  RocksEngine& engine_;
  const rocksdb::Options& options_;
  const std::string path_;
  const int merges_;
  /// One for each first byte of a key. A large command ascends through several tables of the store
  /// at once, so nearly all of its reads are outside these spans and skip the file.
  std::vector<Span> spans_;
  std::optional<rocksdb::SstFileWriter> writer_;
  std::optional<rocksdb::SstFileReader> reader_;
  std::unique_ptr<rocksdb::Iterator> finder_;
};

SortedRuns::Cursor::Cursor(std::span<const std::unique_ptr<Run>> runs, std::string_view start,
                           std::optional<std::string_view> end)
    : end_(end) {
  for (const std::unique_ptr<Run>& run : runs) {
    if (!run->may_have(start, end)) continue;
    iterators_.push_back(run->new_iterator());
    iterators_.back()->Seek(to_slice(start));
  }
  choose();
}

std::string_view SortedRuns::Cursor::key() const { return to_view(current_->key()); }

std::string_view SortedRuns::Cursor::row() const { return to_view(current_->value()); }

void SortedRuns::Cursor::next() {
  for (const auto& other : iterators_) {
    if (other.get() != current_ && other->Valid() && other->key() == current_->key()) other->Next();
  }
  current_->Next();
  choose();
}

void SortedRuns::Cursor::choose() {
  current_ = nullptr;
  for (const auto& iterator : iterators_) {
    if (iterator->Valid()) {
      // If two runs have the same key, the later one wins.
      if (current_ == nullptr || to_view(iterator->key()) <= key()) current_ = iterator.get();
    } else if (!iterator->status().ok()) {
      status_ = from_rocks(iterator->status(), kReadingRuns);
    }
  }
  if (!status_ || (valid() && end_ && key() >= *end_)) current_ = nullptr;
}

SortedRuns::SortedRuns(RocksEngine& engine)
    : engine_(engine), options_(options_for_runs(engine.rocks_options())) {}

SortedRuns::~SortedRuns() = default;

Status SortedRuns::add(const RowChanges& changes) {
  if (changes.empty()) return Status::ok();
  auto run = std::make_unique<Run>(engine_, options_, 0);
  MR_RETURN_IF_ERROR(run->begin());
  for (const auto& change : changes) MR_RETURN_IF_ERROR(run->put(change.first, change.second));
  MR_RETURN_IF_ERROR(run->finish());
  runs_.push_back(std::move(run));
  while (runs_.size() >= kRunsMergedAtOnce &&
         runs_[runs_.size() - kRunsMergedAtOnce]->merges() == runs_.back()->merges()) {
    MR_RETURN_IF_ERROR(merge_newest());
  }
  return Status::ok();
}

Status SortedRuns::merge_newest() {
  auto merged = std::make_unique<Run>(engine_, options_, runs_.back()->merges() + 1);
  MR_RETURN_IF_ERROR(merged->begin());
  {
    const auto newest = std::span(runs_).last(kRunsMergedAtOnce);
    Cursor cursor(newest, {}, {});
    for (; cursor.valid(); cursor.next()) {
      MR_RETURN_IF_ERROR(merged->put(cursor.key(), cursor.row()));
    }
    MR_RETURN_IF_ERROR(cursor.status());
  }
  MR_RETURN_IF_ERROR(merged->finish());
  runs_.resize(runs_.size() - kRunsMergedAtOnce);
  runs_.push_back(std::move(merged));
  return Status::ok();
}

Result<std::optional<std::string_view>> SortedRuns::find(std::string_view key) {
  for (auto run = runs_.rbegin(); run != runs_.rend(); ++run) {
    if (!(*run)->may_have(key, key)) continue;
    rocksdb::Iterator& at = (*run)->finder();
    at.Seek(to_slice(key));
    MR_RETURN_IF_ERROR(from_rocks(at.status(), kReadingRuns));
    if (at.Valid() && to_view(at.key()) == key) return std::optional(to_view(at.value()));
  }
  return std::optional<std::string_view>();
}

}  // namespace multiraft::kv
