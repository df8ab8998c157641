// The commands bench, completion, man and version, and the list of all commands.

#include <cmath>
#include <string>
#include <utility>

#include "base/commit.h"
#include "cli/bench.h"
#include "cli/manual.h"
#include "cli/session.h"
#include "env/clock.h"

namespace multiraft::cli {
namespace {

/// Reads a numeric option. If it is out of bounds, complains and returns nullopt.
std::optional<uint64_t> number_option(Session& session, const Arguments& arguments,
                                      std::string_view name, uint64_t otherwise, uint64_t max) {
  if (!arguments.has(name)) return otherwise;
  const auto number = parse_number(arguments.text(name));
  if (number && *number > 0 && *number <= max) return number;
  session.complain("--" + std::string(name) + " must be a number from 1 to " + std::to_string(max));
  return std::nullopt;
}

double milliseconds(uint64_t ns) {
  return std::round(static_cast<double>(ns) / 1e4) / 100;  // Two digits are enough.
}

Exit bench(Session& session, const Arguments& arguments, bool writes) {
  const auto connections = number_option(session, arguments, "connections", 64, 10'000);
  const auto seconds = number_option(session, arguments, "seconds", 10, 86'400);
  const auto value_bytes = number_option(session, arguments, "value-bytes", 128, 8 << 20);
  const auto keys = number_option(session, arguments, "keys", 100'000, UINT64_MAX);
  if (!connections || !seconds || !value_bytes || !keys) return Exit::kUsage;

  BenchOptions options;
  options.client = session.options().client;
  options.keyspace = session.keyspace();
  options.writes = writes;
  options.conditional = arguments.has("conditional");
  options.connections = *connections;
  options.duration_ns = static_cast<int64_t>(*seconds) * env::kSecond;
  options.value_bytes = *value_bytes;
  options.keys = *keys;
  options.on_progress = [&](int64_t elapsed_ns, uint64_t requests) {
    session.show_progress(std::to_string(elapsed_ns / env::kSecond) + " of " +
                          std::to_string(*seconds) + " s: " + std::to_string(requests) +
                          " requests");
  };
  const auto report = run_bench(options);
  session.show_progress("");
  if (!report) return session.refuse_usage(report.status().message());

  const Histogram& latency = report->latency_ns;
  const double elapsed_s = static_cast<double>(report->elapsed_ns) / 1e9;
  session.show_card({{"requests", "requests"},
                     {"failed", "failed"},
                     {"per second", "per_second"},
                     {"p50 ms", "p50_ms"},
                     {"p99 ms", "p99_ms"},
                     {"p99.9 ms", "p999_ms"},
                     {"max ms", "max_ms"}},
                    json::object{{"requests", latency.count()},
                                 {"failed", report->failed},
                                 {"per_second", std::round(static_cast<double>(latency.count()) /
                                                           std::max(elapsed_s, 1e-9))},
                                 {"p50_ms", milliseconds(latency.percentile(50))},
                                 {"p99_ms", milliseconds(latency.percentile(99))},
                                 {"p999_ms", milliseconds(latency.percentile(99.9))},
                                 {"max_ms", milliseconds(latency.max())}});
  if (report->failed == 0) return Exit::kOk;
  return session.fail(Exit::kFailure, "last failure: " + report->last_failure);
}

Exit run_bench_put(Session& session, const Arguments& arguments) {
  return bench(session, arguments, true);
}
Exit run_bench_get(Session& session, const Arguments& arguments) {
  return bench(session, arguments, false);
}

Exit run_completion(Session& session, const Arguments& arguments) {
  const std::string script = completion_script(arguments.text("SHELL"));
  if (script.empty()) return session.refuse_usage("SHELL must be bash, zsh or fish");
  session.write(script);
  return Exit::kOk;
}

Exit run_man(Session& session, const Arguments&) {
  session.write(manual_page(MULTIRAFT_VERSION));
  return Exit::kOk;
}

Exit run_version(Session& session, const Arguments&) {
  session.show(
      std::string("multiraftctl " MULTIRAFT_VERSION " (commit ") + built_commit() + ")\n",
      json::object{
          {"program", "multiraftctl"}, {"version", MULTIRAFT_VERSION}, {"commit", built_commit()}});
  return Exit::kOk;
}

}  // namespace

std::vector<Command> tool_commands() {
  const OptionSpec conditional = {
      "conditional", "", "each write requires that its key has not changed since (If-Match)"};
  const std::vector<OptionSpec> load = {
      {"connections", "N", "connections, each with one request at a time (64)"},
      {"seconds", "SECONDS", "duration (10)"},
      {"value-bytes", "N", "size of a value (128)"},
      {"keys", "N", "number of different keys, all below \"bench/\" (100000)"},
  };
  std::vector<OptionSpec> writes = load;
  writes.push_back(conditional);
  return {
      {"bench put",
       "Measures writes, sent as fast as the cluster accepts them.",
       {},
       writes,
       run_bench_put},
      {"bench get",
       "Measures reads, sent as fast as the cluster answers them.",
       {},
       load,
       run_bench_get},
      {"completion",
       "Prints a shell script for command completion.",
       {{"SHELL", "bash, zsh or fish"}},
       {},
       run_completion},
      {"man", "Prints the manual page, for man -l.", {}, {}, run_man},
      {"version", "Prints the version of this program.", {}, {}, run_version},
  };
}

const std::vector<Command>& commands() {
  static const std::vector<Command> all = [] {
    std::vector<Command> list;
    for (auto part :
         {key_commands(), lock_commands(), cluster_commands(), group_commands(), change_commands(),
          range_commands(), placement_commands(), watch_commands(), backup_commands(),
          user_commands(), unsafe_commands(), security_commands(), tool_commands()}) {
      for (Command& command : part) list.push_back(std::move(command));
    }
    return list;
  }();
  return all;
}

const std::vector<OptionSpec>& global_options() {
  static const std::vector<OptionSpec> options = {
      {"endpoints", "LIST", "servers, HOST:PORT, separated by commas (localhost:9090)"},
      {"output", "FORMAT", "table (default), json or yaml"},
      {"group", "N", "the group to work with"},
      {"timeout", "SECONDS", "time limit for a request with all of its retries (15)"},
      {"cacert", "FILE", "the authorities of the servers: the cluster's ca.crt"},
      {"token-file", "FILE", "a file with your token, which can also be in MULTIRAFTCTL_TOKEN"},
      {"cert", "FILE", "your client certificate, instead of a token"},
      {"key", "FILE", "the key of that certificate"},
      {"security-dir", "DIR", "act as the admin, with ca.crt and admin.token of this directory"},
  };
  return options;
}

}  // namespace multiraft::cli
