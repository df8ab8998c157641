#include "cli/copy_journal.h"

#include "base/base64.h"

namespace multiraft::cli {

Result<std::optional<std::set<std::string>>> parse_copy_journal(std::string_view text,
                                                                std::string_view position) {
  std::optional<std::set<std::string>> keys;
  bool is_wanted = false;
  for (size_t end = 0; (end = text.find('\n')) != text.npos; text.remove_prefix(end + 1)) {
    const std::string_view line = text.substr(0, end);
    if (line.starts_with('@')) {
      is_wanted = line.substr(1) == position;
      if (is_wanted && !keys) keys.emplace();
    } else if (is_wanted) {
      std::optional<std::string> key = decode_base64(line);
      if (!key || key->empty()) return Status(StatusCode::kInvalidArgument, "a line is not a key");
      keys->insert(std::move(*key));
    }
  }
  return keys;
}

Status CopyJournal::resume(const std::string& position) {
  const Result<bool> exists = files_.exists(path_);
  if (!exists || !*exists) return exists.status();
  const Result<std::string> text = files_.read_file(path_);
  if (!text) return text.status();
  auto keys = parse_copy_journal(*text, position);
  if (!keys) {
    return {keys.status().code(), "cannot continue the first copy, because " + path_ +
                                      " is damaged: delete the position file to begin again"};
  }
  if (!keys->has_value()) return remove();
  doubtful_ = std::move(**keys);
  return begin_at(position);
}

Status CopyJournal::note(std::span<const backup::KeyChange> changes) {
  if (!is_open()) return Status::ok();
  std::string lines;
  for (const backup::KeyChange& change : changes) {
    if (change.kind == backup::KeyChange::Kind::kDeleteSpan) continue;
    doubtful_.erase(change.key);
    if (change.kind != backup::KeyChange::Kind::kPut) continue;
    append_base64(lines, change.key);
    lines += '\n';
  }
  return lines.empty() ? Status::ok() : append(lines);
}

Status CopyJournal::prepare(const std::string& position) {
  return is_open() ? append(section(position)) : begin_at(position);
}

Status CopyJournal::begin_at(const std::string& position) {
  const std::string text = section(position);
  MR_RETURN_IF_ERROR(files_.write_file_atomically(path_, text));
  auto file = files_.open(path_, env::OpenMode::kReadWrite);
  if (!file) return file.status();
  file_ = std::move(*file);
  size_bytes_ = text.size();
  return Status::ok();
}

Status CopyJournal::remove() {
  file_.reset();
  doubtful_.clear();
  const Status removed = files_.remove(path_);
  return removed.code() == StatusCode::kNotFound ? Status::ok() : removed;
}

std::string CopyJournal::section(const std::string& position) const {
  std::string text = "@" + position + "\n";
  for (const std::string& key : doubtful_) {
    append_base64(text, key);
    text += '\n';
  }
  return text;
}

Status CopyJournal::append(std::string_view text) {
  MR_RETURN_IF_ERROR(file_->write_at(size_bytes_, std::span(&text, 1)));
  size_bytes_ += text.size();
  return file_->sync_data();
}

}  // namespace multiraft::cli
