#include "backup/storage/names.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include <algorithm>

namespace multiraft::storage {
namespace {

constexpr size_t kUniqueTagSize = 16;
constexpr std::string_view kTemporarySuffix = ".tmp";

}  // namespace

Status check_name(std::string_view name) {
  for (size_t at = 0; at <= name.size();) {
    const size_t end = std::min(name.find('/', at), name.size());
    const std::string_view component = name.substr(at, end - at);
    if (component.empty() || component == "." || component == ".." ||
        component.find('\0') != std::string_view::npos) {
      return {StatusCode::kInvalidArgument, "\"" + absl::CHexEscape(std::string(name)) +
                                                "\" is not a valid name for a file of a backup"};
    }
    at = end + 1;
  }
  return Status::ok();
}

std::string join_names(std::string_view directory, std::string_view name) {
  std::string path(directory);
  if (!path.empty() && !name.empty() && !path.ends_with('/')) path += '/';
  return path.append(name);
}

std::string unique_tag(uint64_t random) {
  return absl::StrCat(absl::Hex(random, absl::kZeroPad16));
}

bool is_unique_tag(std::string_view text) {
  return text.size() == kUniqueTagSize &&
         text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string temporary_name(std::string_view name, uint64_t random) {
  return std::string(name).append(".").append(unique_tag(random)).append(kTemporarySuffix);
}

bool is_temporary_name(std::string_view name) {
  // Releases up to 0.3.0 have only this temporary file.
  if (name == "MANIFEST.tmp") return true;
  if (!name.ends_with(kTemporarySuffix)) return false;
  name.remove_suffix(kTemporarySuffix.size());
  const size_t dot = name.rfind('.');
  return dot != std::string_view::npos && is_unique_tag(name.substr(dot + 1));
}

}  // namespace multiraft::storage
