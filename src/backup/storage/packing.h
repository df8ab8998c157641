#pragma once
// Compresses and encrypts the files of a storage (docs/formats/backup-storage.md).

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "backup/storage/storage.h"

namespace multiraft::storage {

struct EncryptionKey {
  std::array<unsigned char, 32> bytes{};
};

Result<EncryptionKey> read_key_file(env::FileSystem& fs, const std::string& path);

struct Packing {
  /// With a key, all files are encrypted, and one that is not is refused.
  std::optional<EncryptionKey> key{};
  /// Without a key and without this, files are written as they are.
  bool compresses = true;
};

/// Packs what is written, and unpacks what is read. Without a key it also reads files that are not
/// packed, and writes a file called MANIFEST as it is. read() passes on only bytes that it has
/// verified. It returns kCorruption for a damaged or truncated file, and kInvalidArgument for a
/// wrong or missing key. `env` outlives the result.
std::unique_ptr<Storage> with_packing(env::Environment& env, std::unique_ptr<Storage> inner,
                                      const Packing& packing);

}  // namespace multiraft::storage
