#pragma once
// The commands of multiraftctl as tables. Command line, help, completion and man page are all made
// from them.

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace multiraft::cli {

/// Exit statuses. They must not change, because scripts use them.
enum class Exit : int {
  kOk = 0,
  kFailure = 1,
  kUsage = 2,         ///< Wrong command line or invalid request.
  kNotFound = 3,      ///< No such key, group, member or node.
  kPrecondition = 4,  ///< A condition was not met; nothing was changed.
  kUnavailable = 5,   ///< Certainly not applied; try again.
  kUnknown = 6,       ///< It may have been applied.
  kNotAllowed = 7,
  kUnhealthy = 8,
};

/// What "-" means in place of a path. Arguments and option values that are called FILE, DIR or
/// CERTIFICATE are paths, and the command line refuses a URL for them.
enum class Dash : uint8_t { kRefused, kStandardStream };

struct ArgumentSpec {
  std::string_view name;  ///< "KEY"
  std::string_view help;
  bool required = true;
  Dash dash = Dash::kRefused;
};

/// The name of an argument that takes all words after `--`.
inline constexpr std::string_view kCommandArgument = "-- COMMAND...";

struct OptionSpec {
  std::string_view name;   ///< "ttl", given as --ttl
  std::string_view value;  ///< "SECONDS" and "SIZE" accept units (2m, 8GiB); empty: a switch
  std::string_view help;
  Dash dash = Dash::kRefused;
};

/// The given arguments and options, by name.
class Arguments {
 public:
  void set(std::string_view name, std::string value) { values_[std::string(name)] = value; }
  bool has(std::string_view name) const { return values_.find(name) != values_.end(); }
  /// `otherwise` is returned if it was not given.
  const std::string& text(std::string_view name, const std::string& otherwise = kNothing) const {
    const auto found = values_.find(name);
    return found == values_.end() ? otherwise : found->second;
  }

  std::vector<std::string> command;  ///< For kCommandArgument.

 private:
  inline static const std::string kNothing;
  std::map<std::string, std::string, std::less<>> values_;
};

/// What a command does, and so whether it accepts the options --output and --group.
using Uses = uint8_t;
inline constexpr Uses kUsesNothing = 0;
inline constexpr Uses kUsesCluster = 1;  ///< Otherwise its Session has no usable connection.
inline constexpr Uses kUsesOutput = 2;   ///< It prints with the Session's show functions.
inline constexpr Uses kUsesGroup = 4;    ///< It works on Session::group().
/// It changes the cluster or a backup, so run_command() first refuses endpoints of two clusters.
/// Single writes of keys must stay fast, and leave that to Session::send_write().
inline constexpr Uses kChanges = 8;
inline constexpr Uses kChangesCluster = kUsesCluster | kChanges;
inline constexpr Uses kShowsCluster = kUsesCluster | kUsesOutput;
inline constexpr Uses kShowsGroup = kShowsCluster | kUsesGroup;
inline constexpr Uses kChangesGroup = kChangesCluster | kUsesGroup;

/// A combination of options that the command line refuses, because one of them would be ignored.
/// `why` continues the message, and says what to do if that is not obvious.
struct OptionRule {
  enum class Kind : uint8_t { kNeeds, kExcludes };

  Kind kind;
  std::string_view option;
  std::vector<std::string_view> others;
  std::string_view why;
};
inline OptionRule needs(std::string_view option, std::initializer_list<std::string_view> one_of,
                        std::string_view why = "") {
  return {OptionRule::Kind::kNeeds, option, one_of, why};
}
inline OptionRule excludes(std::string_view option, std::initializer_list<std::string_view> each_of,
                           std::string_view why = "") {
  return {OptionRule::Kind::kExcludes, option, each_of, why};
}

class Session;

struct Command {
  std::string_view name;  ///< "put", "member add"
  std::string_view help;  ///< One line.
  std::vector<ArgumentSpec> arguments;
  std::vector<OptionSpec> options;
  Exit (*run)(Session& session, const Arguments& arguments);
  Uses uses;  ///< It has no default, so that the author of a command has to decide.
  std::vector<OptionRule> rules{};
};

Exit run_command(const Command& command, Session& session, const Arguments& arguments);

/// All commands, in the order of the help.
const std::vector<Command>& commands();
/// Options that may also precede the command. See Uses.
const std::vector<OptionSpec>& global_options();

// The commands for each subject.
std::vector<Command> key_commands();
std::vector<Command> snapshot_commands();
std::vector<Command> feed_commands();
std::vector<Command> lock_commands();
std::vector<Command> cluster_commands();
std::vector<Command> group_commands();
std::vector<Command> range_commands();
std::vector<Command> placement_commands();
std::vector<Command> user_commands();
std::vector<Command> backup_commands();
std::vector<Command> backup_record_commands();
std::vector<Command> fence_commands();
std::vector<Command> unsafe_commands();
std::vector<Command> set_aside_commands();
std::vector<Command> change_commands();
std::vector<Command> watch_commands();
std::vector<Command> security_commands();
std::vector<Command> revocation_commands();
std::vector<Command> bench_commands();
std::vector<Command> tool_commands();

/// The name in Arguments of the global option --key, since commands have a --key of their own.
inline constexpr std::string_view kClientKeyArgument = "client-key";

inline constexpr const char* kRangeIsANumber =
    "RANGE is the number of a range; `range list` shows them";

}  // namespace multiraft::cli
