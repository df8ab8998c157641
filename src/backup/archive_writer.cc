#include "backup/archive_writer.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "backup/piece_plan.h"
#include "base/limits.h"

namespace multiraft::backup {
namespace {

constexpr const char* kClaimName = "WRITER";
constexpr size_t kClaimBytesMax = 256;
constexpr size_t kDraftBytesMax = 256 * limits::kMiB;

std::string draft_name() { return std::string(kPiecesDirectory) + "/DRAFT"; }
std::string plan_of_token(const std::string& token) { return token.substr(0, token.find('.')); }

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

Status ArchiveWriter::check_unfinished() {
  const Result<storage::Listing> listing = storage_.list("");
  if (!listing) return listing.status();
  if (!std::ranges::binary_search(listing->files, kListName)) return Status::ok();
  return {StatusCode::kAlreadyExists, storage_.describe("") + " already holds a complete backup"};
}

/// The claim begins with the token of the plan, so the processes that have joined continue.
Status ArchiveWriter::continue_after(const std::string& token) {
  MR_RETURN_IF_ERROR(check_unfinished());
  const Result<std::string> claim = storage::read_small(storage_, kClaimName, kClaimBytesMax);
  if (claim.status().code() == StatusCode::kUnavailable) return claim.status();
  if (claim && *claim != token && !claim->starts_with(token + ".")) {
    return {StatusCode::kAlreadyExists,
            "a later backup has been started in " + storage_.describe("") +
                ", so the earlier one cannot be continued: leave out --continue"};
  }
  token_ = token + "." + token_;
  MR_RETURN_IF_ERROR(storage::write_small(storage_, kClaimName, token_));
  Status is_unfinished = check_unfinished();
  if (is_unfinished.code() == StatusCode::kAlreadyExists) (void)storage_.remove(kClaimName);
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
                                     ", so this one stops. Verify that backup when it is complete, "
                                     "and give each backup a location of its own"};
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

Result<bool> ArchiveWriter::has_files_of(const Archive& archive) {
  const Result<storage::Listing> listing = storage_.list("");
  if (!listing) return listing.status();
  return std::ranges::all_of(archive.files, [&](const ArchiveFile& file) {
    return std::ranges::binary_search(listing->files, file.name);
  });
}

bool has_draft(storage::Storage& storage, const std::string& token) {
  const Result<std::optional<Archive>> draft = ArchiveWriter(storage, token).read_draft();
  return draft && draft->has_value();
}

Status ArchiveWriter::write_draft(const Archive& archive) {
  MR_RETURN_IF_ERROR(check_claim());
  return storage::write_small(storage_, draft_name(),
                              plan_of_token(token_) + "\n" + encode(archive));
}

Result<std::optional<Archive>> ArchiveWriter::read_draft() {
  const Result<std::string> draft = storage::read_small(storage_, draft_name(), kDraftBytesMax);
  const StatusCode code = draft.status().code();
  if (!draft && code != StatusCode::kNotFound && code != StatusCode::kCorruption) {
    return draft.status();
  }
  const std::string head = plan_of_token(token_) + "\n";
  if (!draft || !draft->starts_with(head)) return std::optional<Archive>();
  Result<Archive> archive = decode_archive(std::string_view(*draft).substr(head.size()));
  const Result<bool> is_whole = archive ? has_files_of(*archive) : false;
  if (!is_whole) return is_whole.status();
  return *is_whole ? std::optional(std::move(*archive)) : std::nullopt;
}

/// If the listing fails, the manifest is kept, because every check notices missing files.
bool ArchiveWriter::may_be_continued(const Archive& archive) {
  const Result<std::string> claim = storage::read_small(storage_, kClaimName, kClaimBytesMax);
  if (claim && plan_of_token(*claim) != plan_of_token(token_)) return false;
  const Result<bool> is_whole = has_files_of(archive);
  return !is_whole || *is_whole;
}

Status ArchiveWriter::finish(const Archive& archive, bool has_draft) {
  const std::string list_name(kListName);
  MR_RETURN_IF_ERROR(check_claim());
  MR_RETURN_IF_ERROR(storage::write_small(storage_, list_name, encode(archive)));
  Status claimed = check_claim();
  if (claimed.code() == StatusCode::kConflict && !(has_draft && may_be_continued(archive))) {
    (void)storage_.remove(list_name);
  }
  // The backup is complete, and the MANIFEST keeps other writers out, even if the claim stays.
  if (claimed) (void)storage_.remove(kClaimName);
  return claimed;
}

}  // namespace multiraft::backup
