#pragma once
// Parses argv into a command and its arguments. Only command_line.cc includes CLI11.

#include <string>

#include "cli/command.h"

namespace multiraft::cli {

struct CommandLine {
  const Command* command = nullptr;  ///< Null: print `text` and exit.
  Arguments arguments{};             ///< Includes global options.
  Exit exit = Exit::kOk;             ///< If there is no command.
  std::string text;                  ///< The help, or an error.
};

CommandLine parse_command_line(int argc, const char* const* argv);

}  // namespace multiraft::cli
