#include "backup/archive_writer.h"

#include <set>
#include <utility>
#include <vector>

#include "backup/piece_plan.h"

namespace multiraft::backup {
namespace {

constexpr const char* kClaimName = "WRITER";
constexpr size_t kClaimBytesMax = 256;

/// Storage that forbids deletion may keep them, because they name their token and snapshot.
Status remove_pieces(storage::Storage& storage) {
  Status removed = storage.remove_tree(kPiecesDirectory);
  return removed.code() == StatusCode::kIoError ? Status::ok() : removed;
}

}  // namespace

Result<std::vector<std::string>> ArchiveWriter::list_remains() {
  Result<storage::Listing> listing = storage_.list("");
  if (!listing) return listing.status();
  const auto not_empty = [this](const std::string& name) {
    return Status(StatusCode::kAlreadyExists,
                  storage_.describe("") + (name == kListName ? " already holds a complete backup"
                                                             : " is not empty: \"" + name + "\""));
  };
  std::vector<std::string> remains = std::move(listing->leftovers);
  for (const std::string& name : listing->files) {
    if (name == kClaimName) continue;
    if (!is_file_name(name) && name != std::string(kListName) + ".tmp") return not_empty(name);
    remains.push_back(name);
  }
  for (const std::string& name : listing->directories) {
    if (name != "lost+found" && name != kPiecesDirectory) return not_empty(name);
    has_pieces_ |= name == kPiecesDirectory;
  }
  return remains;
}

Status ArchiveWriter::begin() {
  MR_RETURN_IF_ERROR(list_remains().status());
  // We claim and then look for a MANIFEST, while finish() writes a MANIFEST and then looks at the
  // claim. So at least one of two writers notices the other.
  MR_RETURN_IF_ERROR(storage::write_small(storage_, kClaimName, token_));
  const Result<std::vector<std::string>> remains = list_remains();
  if (!remains) {
    (void)storage_.remove(kClaimName);
    return remains.status();
  }
  // The plan goes first, so that it never names files that are gone.
  if (has_pieces_) MR_RETURN_IF_ERROR(remove_pieces(storage_));
  for (const std::string& name : *remains) MR_RETURN_IF_ERROR(remove(name));
  return Status::ok();
}

Status ArchiveWriter::begin_again(std::string token) {
  MR_RETURN_IF_ERROR(check_claim());
  token_ = std::move(token);
  MR_RETURN_IF_ERROR(storage::write_small(storage_, kClaimName, token_));
  return remove_pieces(storage_);
}

/// The claim begins with the token of the plan, so the processes that have joined continue.
Status ArchiveWriter::continue_after(const std::string& token) {
  MR_RETURN_IF_ERROR(list_remains().status());
  const Result<std::string> claim = storage::read_small(storage_, kClaimName, kClaimBytesMax);
  if (claim.status().code() == StatusCode::kUnavailable) return claim.status();
  if (claim && *claim != token && !claim->starts_with(token + ".")) {
    return {StatusCode::kAlreadyExists,
            "a later backup has been started in " + storage_.describe("") +
                ", so the earlier one cannot be continued: leave out --continue"};
  }
  token_ = token + "." + token_;
  MR_RETURN_IF_ERROR(storage::write_small(storage_, kClaimName, token_));
  Status is_unfinished = list_remains().status();
  if (!is_unfinished) (void)storage_.remove(kClaimName);
  return is_unfinished;
}

void ArchiveWriter::join(std::string token) {
  token_ = std::move(token);
  is_owner_ = false;
}

void ArchiveWriter::remove_unlisted(const Archive& archive) {
  (void)storage_.remove_tree(kPiecesDirectory);
  const Result<storage::Listing> listing = storage_.list("");
  if (!listing) return;
  std::set<std::string_view> listed;
  for (const ArchiveFile& file : archive.files) listed.insert(file.name);
  for (const std::string& name : listing->files) {
    if (is_file_name(name) && !listed.contains(name) && !storage_.remove(name)) return;
  }
  for (const std::string& name : listing->leftovers) (void)storage_.remove(name);
}

Status ArchiveWriter::check_claim() {
  const Result<std::string> claim = storage::read_small(storage_, kClaimName, kClaimBytesMax);
  if (claim && (*claim == token_ || (!is_owner_ && claim->starts_with(token_ + ".")))) {
    return Status::ok();
  }
  const StatusCode code = claim.status().code();
  // The other writer may have finished, or may use another key.
  if (!claim && code != StatusCode::kNotFound && code != StatusCode::kInvalidArgument) {
    return claim.status();
  }
  return {StatusCode::kConflict, "another backup has been started in " + storage_.describe("") +
                                     ", so this one stops. Give each backup a location of its own"};
}

Result<std::unique_ptr<storage::FileWriter>> ArchiveWriter::create(const std::string& name) {
  return storage_.create(name);
}

Status ArchiveWriter::commit(storage::FileWriter& file) {
  MR_RETURN_IF_ERROR(check_claim());
  return file.finish();
}

Status ArchiveWriter::remove(const std::string& name) {
  MR_RETURN_IF_ERROR(check_claim());
  // A file that the MANIFEST does not list is never read, so write-once storage may keep it.
  Status removed = storage_.remove(name);
  return removed.code() == StatusCode::kIoError ? Status::ok() : removed;
}

Status ArchiveWriter::finish(const Archive& archive) {
  const std::string list_name(kListName);
  MR_RETURN_IF_ERROR(check_claim());
  MR_RETURN_IF_ERROR(storage::write_small(storage_, list_name, encode(archive)));
  Status claimed = check_claim();
  if (claimed.code() == StatusCode::kConflict) (void)storage_.remove(list_name);
  // The backup is complete, and the MANIFEST keeps other writers out, even if the claim stays.
  if (claimed) (void)storage_.remove(kClaimName);
  return claimed;
}

}  // namespace multiraft::backup
