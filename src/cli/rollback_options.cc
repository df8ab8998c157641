#include "cli/rollback_options.h"

#include <absl/strings/str_cat.h>

#include <utility>

#include "backup/s3/s3.h"
#include "base/limits.h"
#include "cli/location.h"
#include "cli/session.h"

namespace multiraft::cli {
namespace {

Status wrong_rollback(const char* text) { return {StatusCode::kInvalidArgument, text}; }

Status check_rollback_keys(const Arguments& arguments) {
  const bool has_span = arguments.has("start") || arguments.has("end");
  if (arguments.has("prefix") == has_span) {
    return wrong_rollback("choose the keys either with --prefix, or with --start and --end");
  }
  // An unset variable in a script must not choose all keys.
  for (const char* name : {"prefix", "to-prefix"}) {
    if (arguments.has(name) && arguments.text(name).empty()) {
      return wrong_rollback(
          "the prefix is empty; to choose all keys, use backup rollback --start ''");
    }
  }
  if (arguments.has("end") && arguments.text("end") <= arguments.text("start")) {
    return wrong_rollback("--end must be greater than --start");
  }
  return Status::ok();
}

/// A key may have any bytes, but a command that is shown must be printable.
std::string key_word(const std::string& key) {
  if (printable_message(key) == key) return shell_word(key);
  std::string word = "$'";
  for (const char byte : key) {
    absl::StrAppend(&word, "\\x", absl::Hex(static_cast<uint8_t>(byte), absl::kZeroPad2));
  }
  return word + "'";
}

/// Those of these options that were given.
std::string given_words(const Arguments& arguments, std::initializer_list<const char*> names) {
  std::string words;
  for (const char* name : names) {
    if (arguments.has(name))
      absl::StrAppend(&words, " --", name, " ", key_word(arguments.text(name)));
  }
  return words;
}

/// Another place, with those options of the backup's location that apply to it.
Arguments at_place(const Arguments& arguments, const std::string& place) {
  Arguments other;
  other.set(kLocation.name, place);
  for (const OptionSpec& option : location_options({})) {
    if (arguments.has(option.name) && (s3::is_s3_url(place) || !option.name.starts_with("s3-"))) {
      other.set(option.name, arguments.text(option.name));
    }
  }
  return other;
}

}  // namespace

std::vector<OptionSpec> with_rollback_options(std::vector<OptionSpec> others) {
  others.insert(
      others.end(),
      {{"ttl", "SECONDS", "with --include-expired: the new time to live of these keys"},
       {"no-ttl", "", "with --include-expired: these keys never expire again"},
       {"live", "", "in a rollback: set no fence, and leave the keys that clients write meanwhile"},
       {"undo-to", "LOCATION", "in a rollback: save the present keys there first"},
       {"no-undo", "", "in a rollback: remove keys even if they cannot be restored afterwards"}});
  return others;
}

std::vector<OptionRule> with_rollback_rules(std::vector<OptionRule> others) {
  others.insert(others.end(),
                {needs("to-prefix", {"prefix"}), excludes("undo-to", {"no-undo"}),
                 needs("ttl", {"include-expired"}), needs("no-ttl", {"include-expired"}),
                 excludes("ttl", {"no-ttl"}),
                 excludes("continue", {"live"},
                          "to finish a live rollback, run the command that it has printed")});
  return others;
}

Result<agent::RollbackOptions> read_rollback_options(const Arguments& arguments, bool replaces) {
  MR_RETURN_IF_ERROR(check_rollback_keys(arguments));
  agent::RollbackOptions options{.is_live = arguments.has("live"),
                                 .continues = arguments.has("continue"),
                                 .allows_empty = arguments.has("allow-empty"),
                                 .allows_other_cluster = arguments.has("other-cluster"),
                                 .waives_undo = arguments.has("no-undo")};
  agent::RollbackScope& scope = options.scope;
  scope.replaces = replaces;
  scope.prefix = arguments.text("prefix");
  scope.new_prefix = arguments.text("to-prefix", scope.prefix);
  scope.source = arguments.has("prefix") ? KeySpan::with_prefix(scope.prefix)
                                         : KeySpan{arguments.text("start"), arguments.text("end")};
  if (arguments.has("no-ttl")) scope.revived_ttl_seconds = 0;
  if (!arguments.has("include-expired") || arguments.has("no-ttl")) return options;
  if (!arguments.has("ttl")) {
    return wrong_rollback(
        "the keys that --include-expired brings back need a new time to live, because theirs has "
        "passed. Add one, such as --ttl 30d, or add --no-ttl to make them permanent");
  }
  const uint64_t ttl_seconds = parse_number(arguments.text("ttl")).value_or(0);
  if (ttl_seconds == 0 || ttl_seconds > limits::kTtlSecondsMax) {
    return wrong_rollback("--ttl must be between 1 second and 365 days");
  }
  scope.revived_ttl_seconds = ttl_seconds;
  return options;
}

Result<std::unique_ptr<storage::Storage>> open_undo_location(env::Environment& env,
                                                             const Arguments& arguments) {
  if (!arguments.has("undo-to")) return std::unique_ptr<storage::Storage>();
  auto place = open_location(env, at_place(arguments, arguments.text("undo-to")));
  if (place) return place;
  return Status(place.status().code(), "--undo-to " + place.status().message());
}

std::string repeating_command(const Arguments& arguments, const agent::RollbackScope& scope,
                              const std::string& point_words) {
  std::string command = "multiraftctl backup rollback " + location_words(arguments) + point_words +
                        given_words(arguments, {"prefix", "start", "end", "to-prefix", "ttl"});
  if (arguments.has("undo-to")) command += " --undo-to " + place_word(arguments.text("undo-to"));
  if (!scope.replaces) {
    command += " --keep-existing";
  } else if (arguments.has("to-prefix")) {
    command += " --replace";
  }
  for (const char* flag : {"include-expired", "no-ttl", "partial", "allow-empty", "other-cluster",
                           "no-undo", "live"}) {
    if (arguments.has(flag)) absl::StrAppend(&command, " --", flag);
  }
  return command;
}

std::string undoing_command(const Arguments& arguments, const agent::Undo& undo) {
  std::string command = "multiraftctl backup rollback ";
  command += undo.copy.empty() ? location_words(arguments) + " --at " + undo.at
                               : location_words(at_place(arguments, undo.copy));
  if (!undo.epoch.empty()) command += " --epoch " + undo.epoch;
  command += arguments.has("to-prefix") ? " --prefix " + key_word(arguments.text("to-prefix"))
                                        : given_words(arguments, {"prefix", "start", "end"});
  if (undo.is_empty) command += " --allow-empty";
  return arguments.has("live") ? command + " --live" : command;
}

}  // namespace multiraft::cli
