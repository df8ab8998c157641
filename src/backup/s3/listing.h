#pragma once
// Shows the keys of a bucket as files and directories.

#include <set>
#include <string>

#include "backup/storage/storage.h"

namespace multiraft::s3 {

/// `names` are keys and common prefixes, relative to the directory that is listed.
storage::Listing listing_of(const std::set<std::string>& names);

}  // namespace multiraft::s3
