#include "sim_journal.h"

#include <utility>

#include "base/bytes.h"
#include "base/crc32c.h"

namespace multiraft::sim {
namespace {

/// Size of checksum and length.
constexpr size_t kHeadBytes = 8;

void encode(GroupId group, const SimJournal::Change& change, ByteWriter& out) {
  out.u64(group.value);
  out.u8(static_cast<uint8_t>(change.kind));
  out.u64(change.index.value);
  out.u64(change.term.value);
  out.u32(static_cast<uint32_t>(change.entries.size()));
  for (const SimJournal::Entry& entry : change.entries) {
    out.u64(entry.index.value);
    out.u64(entry.term.value);
    out.sized(entry.data);
  }
}

SimJournal::Change decode(ByteReader& in) {
  SimJournal::Change change;
  change.kind = static_cast<SimJournal::Change::Kind>(in.u8());
  change.index = LogIndex(in.u64());
  change.term = Term(in.u64());
  for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
    const LogIndex index(in.u64());
    const Term term(in.u64());
    change.entries.push_back({index, term, std::string(in.sized())});
  }
  return change;
}

/// The record at `at` without its head. Empty if the record is not complete.
std::string_view record_at(std::string_view bytes, size_t at) {
  ByteReader head(bytes.substr(at));
  const uint32_t checksum = head.u32();
  const std::string_view body = head.sized();
  return head.failed() || body.empty() || crc32c(body) != checksum ? std::string_view() : body;
}

}  // namespace

SimJournal::SimJournal(env::FileSystem& fs, std::string directory, std::function<void()> born)
    : fs_(fs), directory_(std::move(directory)), born_(std::move(born)) {}

Status SimJournal::open() {
  if (file_) return Status::ok();
  MR_RETURN_IF_ERROR(fs_.create_directories(directory_));
  MR_RETURN_IF_ERROR(fs_.sync_directory(directory_.substr(0, directory_.rfind('/'))));
  const std::string path = directory_ + "/journal";
  auto file = fs_.open(path, env::OpenMode::kCreate);
  if (!file) return file.status();
  auto bytes = fs_.read_file(path);
  if (!bytes) return bytes.status();
  MR_RETURN_IF_ERROR(read(*bytes));
  if (bytes->size() > size_) {
    MR_RETURN_IF_ERROR((*file)->truncate(size_));
    MR_RETURN_IF_ERROR((*file)->sync_all());
  }
  MR_RETURN_IF_ERROR(fs_.sync_directory(directory_));
  file_ = std::move(*file);
  return Status::ok();
}

Status SimJournal::read(const std::string& bytes) {
  for (std::string_view record; !(record = record_at(bytes, size_)).empty();) {
    replay(record);
    size_ += kHeadBytes + record.size();
  }
  // Each record was durable before the next one was begun, so the last valid one ends the file.
  ByteReader head(std::string_view(bytes).substr(size_));
  (void)head.u32();
  const size_t next = size_ + kHeadBytes + head.u32();
  if (!head.failed() && next < bytes.size() && !record_at(bytes, next).empty()) {
    return {StatusCode::kCorruption, directory_ + "/journal: offset " + std::to_string(size_) +
                                         ": the checksum does not match"};
  }
  return Status::ok();
}

void SimJournal::replay(std::string_view record) {
  ByteReader in(record);
  while (in.remaining() > 0) {
    const GroupId group(in.u64());
    add(group, decode(in));
    Group& state = groups_[group];
    state.flushed = state.changes.size();
    state.durable_index = state.changes.back().index;
  }
  unflushed_ = 0;
}

std::vector<GroupId> SimJournal::groups() const {
  std::vector<GroupId> groups;
  for (const auto& [id, group] : groups_) {
    const bool removed =
        group.changes.empty() || group.changes.back().kind == Change::Kind::kRemoved;
    if (!removed) groups.push_back(id);
  }
  return groups;
}

void SimJournal::add(GroupId group, Change change) {
  Group& state = groups_[group];
  // A new state replaces all earlier changes, including those that were not flushed.
  const bool goes_on =
      change.kind == Change::Kind::kCommands || change.kind == Change::Kind::kSplit;
  if (!goes_on || (!state.changes.empty() && state.changes.back().kind == Change::Kind::kRemoved)) {
    state.changes.clear();
    state.flushed = 0;
  }
  unflushed_ += 1 + change.entries.size();
  state.changes.push_back(std::move(change));
}

Status SimJournal::flush() {
  MR_RETURN_IF_ERROR(open());
  if (unflushed_ == 0) return Status::ok();
  std::string body;
  ByteWriter out(body);
  bool births = false;
  for (const auto& [id, group] : groups_) {
    for (size_t i = group.flushed; i < group.changes.size(); ++i) {
      encode(id, group.changes[i], out);
      births = births || group.changes[i].kind == Change::Kind::kBorn;
    }
  }
  std::string head;
  ByteWriter head_out(head);
  head_out.u32(crc32c(body));
  head_out.u32(static_cast<uint32_t>(body.size()));
  const std::string_view parts[] = {head, body};
  MR_RETURN_IF_ERROR(file_->write_at(size_, parts));
  MR_RETURN_IF_ERROR(file_->sync_data());
  size_ += head.size() + body.size();
  for (auto& [id, group] : groups_) {
    group.flushed = group.changes.size();
    if (!group.changes.empty()) group.durable_index = group.changes.back().index;
  }
  unflushed_ = 0;
  if (births && born_) born_();
  return Status::ok();
}

Status SimJournal::install(GroupId group, Change state) {
  Group before = groups_[group];
  const uint64_t unflushed = unflushed_;
  add(group, std::move(state));
  const Status flushed = flush();
  if (flushed.code() == StatusCode::kNoSpace) {
    groups_[group] = std::move(before);
    unflushed_ = unflushed;
  }
  return flushed;
}

LogIndex SimJournal::durable_index(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? LogIndex() : found->second.durable_index;
}

}  // namespace multiraft::sim
