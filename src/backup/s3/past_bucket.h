#pragma once
// A bucket with versioning, as it was at an earlier time.

#include <cstdint>
#include <memory>

#include "backup/s3/client.h"
#include "backup/storage/storage.h"

namespace multiraft::s3 {

/// Has one file for each object that existed at `time_ns`, even if it was deleted or overwritten
/// since. The first use lists all versions. Each change fails with kIoError.
std::unique_ptr<storage::Storage> past_bucket(std::unique_ptr<Client> client, int64_t time_ns);

}  // namespace multiraft::s3
