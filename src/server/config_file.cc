#include "server/config_file.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/typed_path.h"
#include "base/typed_text.h"
#include "base/utf8.h"
#include "env/whole_file.h"

namespace multiraft::server {
namespace {

Status misconfigured(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

bool has_node_state(env::FileSystem& fs, const std::string& directory) {
  const Result<bool> exists = fs.exists(directory + "/node");
  return !directory.empty() && exists && *exists;
}

Result<std::string> setting_value(env::FileSystem& fs, std::string_view name,
                                  std::string_view text) {
  if (name == "state_dir") {
    // Released versions take quotes and comments for a part of the path. A node that has its state
    // there must find it again, or it would start empty and create a new cluster.
    std::string verbatim(text.substr(std::min(text.find_first_not_of(" \t"), text.size())));
    verbatim.erase(verbatim.find_last_not_of(" \t") + 1);
    if (has_node_state(fs, verbatim)) return verbatim;
  }
  const Result<std::string_view> value = typed_value(text);
  if (!value) return value.status();
  if (!is_utf8(*value)) return misconfigured("the value is not UTF-8; save the file as UTF-8");
  const bool is_quoted = value->data() != trim_blanks(text).data();
  if (!is_quoted && (value->find(';') != std::string_view::npos ||
                     value->find(" //") != std::string_view::npos)) {
    return misconfigured("a comment begins with #; put a value with ; or // in quotes");
  }
  return std::string(*value);
}

}  // namespace

Result<std::vector<Setting>> read_config_file(env::FileSystem& fs, const std::string& path) {
  if (const Status local = check_local_path(path); !local) {
    return misconfigured("-config: " + local.message());
  }
  const Result<std::string> content = env::read_whole_file(fs, path, /*mib_max=*/1);
  if (!content) return misconfigured("-config: " + content.status().message());
  const Result<std::vector<TypedLine>> lines = typed_lines(*content);
  if (!lines) return misconfigured(path + ": " + lines.status().message());
  std::vector<Setting> settings;
  for (const TypedLine& line : *lines) {
    std::string place = path + ":" + std::to_string(line.number);
    const size_t equals = line.text.find('=');
    if (equals == std::string_view::npos) return misconfigured(place + ": expected name = value");
    const std::string_view name = trim_blanks(line.text.substr(0, equals));
    Result<std::string> value = setting_value(fs, name, line.text.substr(equals + 1));
    if (!value) return misconfigured(place + ": " + value.status().message());
    const auto earlier = std::ranges::find(settings, name, &Setting::name);
    if (earlier == settings.end()) {
      settings.push_back({std::string(name), std::move(*value), std::move(place)});
    } else if (earlier->value != *value) {
      return misconfigured(place + ": " + earlier->name + " has another value in " +
                           earlier->place + "; remove one of the lines");
    }
  }
  return settings;
}

Status check_typed_path(env::FileSystem& fs, const std::string& path) {
  if (has_node_state(fs, path)) return Status::ok();
  MR_RETURN_IF_ERROR(check_local_path(path));
  const bool needs_shell = path.find_first_of("~$\"'") == 0 || path.find("${") != std::string::npos;
  if (!needs_shell && trim_blanks(path) == path) return Status::ok();
  return misconfigured("\"" + path + "\" " +
                       (needs_shell ? "has a ~, a variable or quotes, which only a shell replaces"
                                    : "begins or ends with whitespace") +
                       "; write the full path");
}

}  // namespace multiraft::server
