#include "server/setting_sources.h"

#include <absl/flags/reflection.h>
#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "base/typed_text.h"
#include "env/whole_file.h"
#include "server/flag_names.h"
#include "server/flag_units.h"

namespace multiraft::server {
namespace {

constexpr std::string_view kVariablePrefix = "MULTIRAFT_";

bool known(std::string_view name) {
  return std::find(kFlagNames.begin(), kFlagNames.end(), name) != kFlagNames.end();
}

/// Only flags of these types can fail to parse.
std::string expected_form(const absl::CommandLineFlag& flag) {
  if (flag.IsOfType<bool>()) return "true or false";
  const uint64_t max = flag.IsOfType<uint32_t>() ? UINT32_MAX : UINT64_MAX;
  return "a whole number from 0 to " + std::to_string(max);
}

Status assign(const std::string& name, const std::string& value, const std::string& origin) {
  std::string error;
  const Result<std::string> plain = in_unit_of_flag(name, value);
  if (plain && flag(name).ParseFrom(*plain, &error)) return Status::ok();
  return usage(origin + ": \"" + value + "\" is not a valid value for " + name + " (" +
               std::string(flag(name).Help()) + "); " +
               (plain ? "write " + expected_form(flag(name)) : plain.status().message()));
}

/// False for flags that only concern one command line. Images use MULTIRAFT_VERSION themselves.
bool is_setting(std::string_view name) {
  return name != "version" && name != "help" && name != "check_config" && name != "openapi" &&
         name != "memory_budgets" && name != "init";
}

std::string variable_of(std::string_view name) {
  std::string variable(kVariablePrefix);
  for (const char c : name) {
    variable += c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
  }
  return variable;
}

/// A wider rule would stop nodes because of their users' own variables.
bool resembles_hold(std::string variable) {
  std::erase_if(variable, [](char c) { return c == '_' || c == '-'; });
  absl::AsciiStrToUpper(&variable);
  for (const std::string hold : {"HOLD", "HODL", "HLD", "HELD", "HOLDS"}) {
    const std::string start = "MULTIRAFT" + hold;
    if (variable == start || variable.starts_with(start + "CL") ||
        variable.starts_with(start + "VER") || variable == hold + "CLUSTERVERSION" ||
        variable == "MULTIRAFTCLUSTERVERSION" + hold) {
      return true;
    }
  }
  return false;
}

void note_overridden(Setting setting, std::vector<Setting>& overridden) {
  const Result<std::string> plain = in_unit_of_flag(setting.name, setting.value);
  if (plain && flag(setting.name).CurrentValue() == *plain) return;
  overridden.push_back(std::move(setting));
}

constexpr std::array<std::string_view, 4> kPathFlags = {"state_dir", "restore", "gossip_keys",
                                                        "security_dir"};

}  // namespace

Status usage(std::string message) {
  return Status(StatusCode::kInvalidArgument, std::move(message));
}

absl::CommandLineFlag& flag(std::string_view name) {
  return *absl::FindCommandLineFlag(absl::string_view(name.data(), name.size()));
}

Status read_arguments(int argc, const char* const* argv, std::set<std::string>& given) {
  for (int i = 1; i < argc; ++i) {
    const std::string_view argument = argv[i];
    const size_t dashes = argument.starts_with("--") ? 2 : argument.starts_with("-") ? 1 : 0;
    if (dashes == 0 || argument.size() == dashes) {
      return usage("\"" + std::string(argument) + "\" is not a flag. See -help");
    }
    const std::string_view body = argument.substr(dashes);
    const size_t equals = body.find('=');
    const std::string_view typed = body.substr(0, equals);
    std::string name(typed == "h" ? "help" : typed);
    std::replace(name.begin(), name.end(), '-', '_');
    if (!known(name)) return usage("unknown flag -" + std::string(typed) + ". See -help");
    std::string value;
    if (equals != std::string_view::npos) {
      value = body.substr(equals + 1);
    } else if (flag(name).IsOfType<bool>()) {
      value = "true";
    } else if (i + 1 < argc) {
      value = argv[++i];
    } else {
      return usage("-" + name + " needs a value (" + std::string(flag(name).Help()) + ")");
    }
    MR_RETURN_IF_ERROR(assign(name, value, "-" + name));
    given.insert(name);
  }
  return Status::ok();
}

Status read_environment(std::set<std::string>& given, std::vector<Setting>& overridden) {
  for (const std::string name : kFlagNames) {
    if (!is_setting(name)) continue;
    const std::string variable = variable_of(name);
    const char* value = std::getenv(variable.c_str());
    if (!value || *value == '\0') continue;
    if (given.contains(name)) {
      note_overridden({name, value, "environment variable " + variable}, overridden);
      continue;
    }
    MR_RETURN_IF_ERROR(assign(name, value, "environment variable " + variable));
    given.insert(name);
  }
  return Status::ok();
}

std::vector<std::string> unknown_variables() {
  std::set<std::string> known_ones;
  for (const std::string_view name : kFlagNames) known_ones.insert(variable_of(name));
  std::vector<std::string> unknown;
  for (char** entry = environ; entry && *entry; ++entry) {
    const std::string_view text = *entry;
    if (!text.starts_with(kVariablePrefix)) continue;
    std::string name(text.substr(0, text.find('=')));
    if (!known_ones.contains(name)) unknown.push_back(std::move(name));
  }
  std::sort(unknown.begin(), unknown.end());
  return unknown;
}

Status check_for_lost_hold() {
  const std::string hold = variable_of("hold_cluster_version");
  for (char** entry = environ; entry && *entry; ++entry) {
    const std::string text = *entry;
    const std::string name = text.substr(0, text.find('='));
    if (text == hold + "=") {
      return usage(
          "environment variable " + hold +
          " is empty; set it to the cluster version, or remove it to finalize the upgrade");
    }
    uint32_t number = 0;
    // Kubernetes sets variables with such names to the addresses and ports of Services.
    if (resembles_hold(name) && absl::SimpleAtoi(text.substr(text.find('=') + 1), &number) &&
        number < 80) {
      return usage("environment variable " + name +
                   " is not a known setting; to hold the cluster version, rename it to " + hold +
                   ", and otherwise remove it");
    }
  }
  return Status::ok();
}

Status read_file(const std::string& path, env::FileSystem& fs, std::set<std::string>& given,
                 std::vector<Setting>& overridden) {
  const auto settings = read_config_file(fs, path);
  if (!settings) return settings.status();
  for (const auto& [name, value, place] : *settings) {
    if (!known(name)) return usage(place + ": unknown setting \"" + name + "\"");
    if (!is_setting(name) || name == "config") {
      return usage(place + ": -" + name + " cannot be given in this file");
    }
    if (given.contains(name)) {
      note_overridden({name, value, place}, overridden);
      continue;
    }
    if (std::ranges::find(kPathFlags, name) != kPathFlags.end()) {
      const Status checked = check_typed_path(fs, value);
      if (!checked) return usage(place + ": " + checked.message());
    }
    MR_RETURN_IF_ERROR(assign(name, value, place));
  }
  for (const Setting& setting : *settings) given.insert(setting.name);
  return Status::ok();
}

Status check_overridden_state_dir(const CommandLine& line, env::FileSystem& fs) {
  const auto has_state = [&fs](const std::string& directory) {
    const Result<bool> exists = fs.exists(directory + "/node");
    return !exists || *exists;  // The user of the service may be unable to look there.
  };
  const std::string& used = line.options.state_dir;
  if (std::ranges::count(line.overridden, "id", &Setting::name) > 0) return Status::ok();
  for (const Setting& ignored : line.overridden) {
    if (ignored.name != "state_dir" || !has_state(ignored.value) || has_state(used)) continue;
    return usage(ignored.place + ": state_dir " + ignored.value + " is overridden by " + used +
                 ", where the node would start without its data. Move the data there, or remove "
                 "one of the two settings; the systemd unit sets -state_dir");
  }
  return Status::ok();
}

Status check_paths(env::FileSystem& fs) {
  for (const std::string_view name : kPathFlags) {
    const Status checked = check_typed_path(fs, flag(name).CurrentValue());
    if (!checked) return usage("-" + std::string(name) + ": " + checked.message());
  }
  return Status::ok();
}

}  // namespace multiraft::server
