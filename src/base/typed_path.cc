#include "base/typed_path.h"

#include <string>

#include "base/typed_text.h"

namespace multiraft {
namespace {

/// One slash is enough, as in file:/backups and host:/backups. A colon alone is not, because names
/// often contain a time.
bool begins_with_url_scheme(std::string_view path) {
  const size_t slash = path.find('/');
  return slash != std::string_view::npos && slash >= 2 && path[slash - 1] == ':';
}

}  // namespace

Status check_local_path(std::string_view path) {
  const std::string typed(trim_blanks(path));
  if (typed == "-") {
    return {StatusCode::kInvalidArgument,
            "\"-\" cannot stand for standard input or output here. Give the path of a local file "
            "or directory; if it is really named -, write ./-"};
  }
  if (!begins_with_url_scheme(typed)) return Status::ok();
  // A password may follow the first colon.
  return {StatusCode::kInvalidArgument,
          "\"" + typed.substr(0, typed.find(':')) +
              ":...\" is a URL, but only local files and directories are supported. Give a local "
              "path, and copy the data with another tool; if a directory really has this name, "
              "put ./ before the path"};
}

}  // namespace multiraft
