#include "backup/s3/listing.h"

#include <algorithm>
#include <utility>

#include "backup/storage/names.h"

namespace multiraft::s3 {

storage::Listing listing_of(const std::set<std::string>& names) {
  storage::Listing listing;
  for (const std::string& name : names) {
    const size_t slash = name.find('/');
    std::string component = name.substr(0, slash);
    // Consoles create an empty object with the name of the directory itself.
    if (!storage::check_name(component)) continue;
    if (slash == std::string::npos) {
      (storage::is_temporary_name(name) ? listing.leftovers : listing.files).push_back(name);
    } else if (listing.directories.empty() || listing.directories.back() != component) {
      listing.directories.push_back(std::move(component));
    }
  }
  std::ranges::sort(listing.directories);
  return listing;
}

}  // namespace multiraft::s3
