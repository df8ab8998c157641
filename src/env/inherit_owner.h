#pragma once
// What root creates in another user's directory would otherwise lock that user out.

#include <string>

namespace multiraft::env {

/// If the caller is root, gives the new file or directory at `path`, which `descriptor` has open,
/// the owner and group of its directory. Does nothing if a link or another file has taken its
/// place, if the file system refuses, or if the descriptor is -1, as for a simulated File. Blocks.
void inherit_owner(int descriptor, const std::string& path);

}  // namespace multiraft::env
