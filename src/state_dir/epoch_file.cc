#include "state_dir/epoch_file.h"

#include <memory>
#include <span>

#include "base/crc32c.h"
#include "base/field_codec.h"

namespace multiraft::state_dir {
namespace {

constexpr std::string_view kEpochMagic = "RMFTEPCH";
constexpr uint32_t kEpochFileVersion = 1;

std::string epoch_path(const std::string& state_dir) { return state_dir + "/epoch"; }

}  // namespace

template <class Io, MaybeConst<EpochFile> T>
void fields(Io& io, T& file) {
  auto& record = file.record;
  io(record.number, record.id, record.began_ms, record.evidence, record.declared_s, record.raise_ms,
     record.is_closed, file.identity.inode, file.identity.birth_ns);
}

std::string encode_epoch_file(const EpochFile& file) {
  const std::string bytes = std::string(kEpochMagic) + encode_fields(kEpochFileVersion, file);
  return bytes + encode_fields(crc32c(bytes));
}

std::optional<EpochFile> decode_epoch_file(std::string_view bytes) {
  EpochFile file;
  uint32_t version = 0;
  uint32_t checksum = 0;
  if (!bytes.starts_with(kEpochMagic) ||
      !decode_fields(bytes.substr(kEpochMagic.size()), version, file, checksum) ||
      version != kEpochFileVersion ||
      checksum != crc32c(bytes.substr(0, bytes.size() - sizeof checksum))) {
    return std::nullopt;
  }
  return file;
}

Result<FoundEpoch> read_epoch_file(env::FileSystem& fs, const std::string& state_dir) {
  const std::string path = epoch_path(state_dir);
  const Result<bool> exists = fs.exists(path);
  if (!exists) return exists.status();
  if (!*exists) return FoundEpoch();
  const Result<std::string> bytes = fs.read_file(path);
  if (!bytes) return bytes.status();
  const std::optional<EpochFile> saved = decode_epoch_file(*bytes);
  if (!saved) return Status(StatusCode::kCorruption, path + " is damaged");
  const Result<std::unique_ptr<env::File>> file = fs.open(path, env::OpenMode::kRead);
  if (!file) return file.status();
  return FoundEpoch{saved->record, env::identity_of(**file).is_other_file_than(saved->identity)};
}

// This cannot use write_file_atomically(), because the contents depend on the temporary file.
Status write_epoch_file(env::FileSystem& fs, const std::string& state_dir,
                        const EpochRecord& record) {
  const std::string temporary = epoch_path(state_dir) + ".tmp";
  const Result<std::unique_ptr<env::File>> file = fs.open(temporary, env::OpenMode::kCreate);
  if (!file) return file.status();
  const std::string bytes = encode_epoch_file({record, env::identity_of(**file)});
  const std::string_view contents = bytes;
  MR_RETURN_IF_ERROR((*file)->truncate(0));
  MR_RETURN_IF_ERROR((*file)->write_at(0, std::span(&contents, 1)));
  MR_RETURN_IF_ERROR((*file)->sync_all());
  MR_RETURN_IF_ERROR(fs.rename(temporary, epoch_path(state_dir)));
  return fs.sync_directory(state_dir);
}

}  // namespace multiraft::state_dir
