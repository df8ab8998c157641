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
/// Says that a writer may have sent a file under its usual name.
constexpr const char* kMarkName = "BEGUN";
constexpr size_t kClaimBytesMax = 256;
constexpr size_t kDraftBytesMax = 256 * limits::kMiB;

std::string draft_name() { return std::string(kPiecesDirectory) + "/DRAFT"; }
std::string plan_of_token(const std::string& token) { return token.substr(0, token.find('.')); }

Status replaced_in(const storage::Storage& storage) {
  return {StatusCode::kConflict, "another backup has been started in " + storage.describe("") +
                                     ", so this one stops: give each backup a location of its own"};
}

/// Storage that forbids deletion may keep them, because they name their token and snapshot.
Status remove_pieces(storage::Storage& storage) {
  Status removed = storage.remove_tree(kPiecesDirectory);
  return removed.code() == StatusCode::kIoError ? Status::ok() : removed;
}

}  // namespace

Result<ArchiveWriter::Remains> ArchiveWriter::list_remains() {
  Result<storage::Listing> listing = storage_.list("");
  if (!listing) return listing.status();
  const auto not_empty = [this](const std::string& name) {
    return Status(StatusCode::kAlreadyExists,
                  storage_.describe("") + (name == kListName ? " already holds a complete backup"
                                                             : " is not empty: \"" + name + "\""));
  };
  Remains remains{.files = {}, .leftovers = std::move(listing->leftovers)};
  remains.has_mark = std::ranges::binary_search(listing->files, kMarkName);
  for (const std::string& name : listing->files) {
    if (name == kClaimName || name == kMarkName) continue;
    // Writers use a suffix only after the mark, so this is a user's file, perhaps with a date.
    if (has_writer_suffix(name) && !remains.has_mark) return not_empty(name);
    if (!is_file_name(name) && name != std::string(kListName) + ".tmp") return not_empty(name);
    remains.files.push_back(name);
  }
  for (const std::string& name : listing->directories) {
    if (name != "lost+found" && name != kPiecesDirectory) return not_empty(name);
    remains.has_pieces |= name == kPiecesDirectory;
  }
  if (place_ == Place::kReusableWithUsualNames && remains.has_used_names()) {
    return Status(
        StatusCode::kAlreadyExists,
        storage_.describe("") +
            " holds an unfinished backup, which an uncompressed one cannot replace safely: "
            "choose an empty location");
  }
  return remains;
}

Status ArchiveWriter::begin() {
  MR_RETURN_IF_ERROR(list_remains().status());
  // We claim and then look for a MANIFEST or its draft, while finish() writes them and then looks
  // at the claim. So at least one of two writers notices the other.
  MR_RETURN_IF_ERROR(storage::write_small(storage_, kClaimName, token_));
  const Result<Remains> remains = list_remains();
  if (!remains) {
    (void)storage_.remove(kClaimName);
    return remains.status();
  }
  if (remains->has_pieces) {
    MR_RETURN_IF_ERROR(finish_predecessor());
    // The plan goes first, so that it never names files that are gone.
    MR_RETURN_IF_ERROR(remove_pieces(storage_));
  }
  MR_RETURN_IF_ERROR(choose_names(*remains));
  for (const std::string& name : remains->leftovers) MR_RETURN_IF_ERROR(remove(name));
  for (const std::string& name : remains->files) MR_RETURN_IF_ERROR(remove(name));
  return Status::ok();
}

/// The MANIFEST of a draft may already be on its way, and would replace any other one.
Status ArchiveWriter::finish_predecessor() {
  const Result<std::optional<Draft>> draft = read_any_draft();
  if (!draft || !*draft) return draft.status();
  MR_RETURN_IF_ERROR(finish_draft((*draft)->archive));
  return {StatusCode::kAlreadyExists,
          storage_.describe("") +
              " already holds a complete backup: an earlier command had saved all of its files, "
              "and only the MANIFEST was added now. Choose another location for a newer backup"};
}

/// Each writer claims, looks for the mark, sets it, and checks its claim before it sends a file. Of
/// two writers that have both missed the mark, only the later one therefore sends any.
Status ArchiveWriter::choose_names(const Remains& remains) {
  if (place_ == Place::kOwn) return Status::ok();
  // A command that fails before its first file leaves no mark, so the next one has the usual names.
  must_mark_ = !remains.has_used_names();
  if (must_mark_) return Status::ok();
  suffix_ = "-" + token_;
  return remains.has_mark ? Status::ok() : storage::write_small(storage_, kMarkName, "");
}

Status ArchiveWriter::begin_again(std::string token) {
  MR_RETURN_IF_ERROR(check_claim());
  token_ = std::move(token);
  MR_RETURN_IF_ERROR(claim_unfinished());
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
  return claim_unfinished();
}

Status ArchiveWriter::claim_unfinished() {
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
    const bool is_unlisted = name == kMarkName || (is_file_name(name) && !listed.contains(name));
    if (is_unlisted && !storage_.remove(name)) return;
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
  return replaced_in(storage_);
}

Result<std::unique_ptr<storage::FileWriter>> ArchiveWriter::create(const std::string& name) {
  return storage_.create(name);
}

Status ArchiveWriter::commit(storage::FileWriter& file) {
  if (must_mark_) {
    MR_RETURN_IF_ERROR(check_claim());
    MR_RETURN_IF_ERROR(storage::write_small(storage_, kMarkName, ""));
    // If a late copy of its claim has revived this writer, another one may have used the names.
    const Result<storage::Listing> listing = storage_.list("");
    if (!listing) return listing.status();
    if (std::ranges::any_of(listing->files, is_file_name)) return replaced_in(storage_);
    must_mark_ = false;
  }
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

Result<std::optional<ArchiveWriter::Draft>> ArchiveWriter::read_any_draft() {
  const Result<std::string> text = storage::read_small(storage_, draft_name(), kDraftBytesMax);
  const StatusCode code = text.status().code();
  if (!text && code != StatusCode::kNotFound && code != StatusCode::kCorruption) {
    return text.status();
  }
  const size_t end_of_token = text ? text->find('\n') : std::string::npos;
  if (end_of_token == std::string::npos) return std::optional<Draft>();
  Result<Archive> archive = decode_archive(std::string_view(*text).substr(end_of_token + 1));
  const Result<bool> is_whole = archive ? has_files_of(*archive) : false;
  if (!is_whole) return is_whole.status();
  if (!*is_whole) return std::optional<Draft>();
  return std::optional(Draft{text->substr(0, end_of_token), std::move(*archive)});
}

Result<std::optional<Archive>> ArchiveWriter::read_draft() {
  Result<std::optional<Draft>> draft = read_any_draft();
  if (!draft) return draft.status();
  if (!*draft || (*draft)->token != plan_of_token(token_)) return std::optional<Archive>();
  return std::optional(std::move((*draft)->archive));
}

/// A claim that arrives late revives a writer that has been replaced in the meantime.
Status ArchiveWriter::check_own_files(const Archive& archive) {
  const Result<Archive> listed = read_archive(storage_);
  if (!listed || encode(*listed) != encode(archive)) MR_RETURN_IF_ERROR(check_unfinished());
  const Result<bool> is_whole = has_files_of(archive);
  if (!is_whole || *is_whole) return is_whole.status();
  return {StatusCode::kConflict,
          "files of this backup have been removed from " + storage_.describe("") +
              ", probably by another backup: save it again, in a location of its own"};
}

Status ArchiveWriter::finish(const Archive& archive, bool has_plan) {
  if (!has_plan && place_ == Place::kOwn) return write_list(archive, /*has_draft=*/false);
  MR_RETURN_IF_ERROR(check_claim());
  MR_RETURN_IF_ERROR(
      storage::write_small(storage_, draft_name(), plan_of_token(token_) + "\n" + encode(archive)));
  return finish_draft(archive);
}

Status ArchiveWriter::finish_draft(const Archive& draft) {
  return write_list(draft, /*has_draft=*/true);
}

Status ArchiveWriter::write_list(const Archive& archive, bool has_draft) {
  const std::string list_name(kListName);
  MR_RETURN_IF_ERROR(check_claim());
  if (place_ != Place::kOwn) MR_RETURN_IF_ERROR(check_own_files(archive));
  MR_RETURN_IF_ERROR(storage::write_small(storage_, list_name, encode(archive)));
  Status claimed = check_claim();
  if (claimed) {
    // The backup is complete, and the MANIFEST keeps other writers out, even if the claim stays.
    (void)storage_.remove(kClaimName);
    if (has_draft) remove_unlisted(archive);
  }
  if (claimed.code() != StatusCode::kConflict) return claimed;
  // The successor may not have seen the MANIFEST, so the draft must stay. If the listing fails, the
  // MANIFEST stays too, because every check notices missing files.
  const Result<bool> is_whole = has_draft ? has_files_of(archive) : false;
  if (is_whole && !*is_whole) (void)storage_.remove(list_name);
  if (!is_whole || !*is_whole || place_ == Place::kOwn) return claimed;
  // A successor that has finished has removed its claim. Any other claim came too late to replace
  // this backup, and may even be the delayed request of a writer that has ended.
  return storage::read_small(storage_, kClaimName, kClaimBytesMax) ? Status::ok() : claimed;
}

}  // namespace multiraft::backup
