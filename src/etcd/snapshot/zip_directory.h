#pragma once
// Lists the entries of a zip archive (docs/formats/etcd-snapshot.md). Nothing in it is trusted.

#include <cstdint>
#include <vector>

#include "env/file_system.h"
#include "multiraft/status.h"

namespace multiraft::etcd_snapshot {

struct ZipEntry {
  bool is_deflated = false;  ///< Otherwise it is stored as it is.
  uint32_t checksum = 0;     ///< The CRC-32 of the unpacked bytes.
  uint64_t offset = 0;       ///< Of the packed bytes, which are within the file.
  uint64_t packed_bytes = 0;
  uint64_t unpacked_bytes = 0;
};

/// kCorruption: the archive is damaged. kUnsupported: it is encrypted, has too many entries, or
/// uses another compression than deflate.
Result<std::vector<ZipEntry>> read_zip_directory(env::File& file, uint64_t file_bytes);

}  // namespace multiraft::etcd_snapshot
