#include "cli/store_options.h"

#include <array>
#include <utility>

#include "base/limits.h"
#include "cli/input.h"
#include "cli/session.h"

namespace multiraft::cli {

std::vector<OptionSpec> store_options(std::vector<OptionSpec> more) {
  std::vector<OptionSpec> options = {
      {"etcd-port", "PORT", "the port on which the group serves the etcd v3 API"},
      {"quota-bytes", "SIZE", "maximum size of the store, in bytes or with a unit (default: 2GiB)"},
      {"compact-after", "SECONDS", "the store compacts history older than this (0: never)"},
      {"progress", "SECONDS", "interval of the store's progress notifications (default: 600)"},
      {"rate", "N", "requests per second that each node serves for the store (0: no limit)"},
      {"snapshot-format", "FORMAT", "what `etcdctl snapshot save` gets: etcd or multiraft (etcd)"},
      {"client-ca", "FILE",
       "require TLS and a client certificate from this CA; a running store closes its connections "
       "and rejects plaintext clients immediately, even on permissive nodes"}};
  options.insert(options.end(), more.begin(), more.end());
  return options;
}

Result<json::object> read_store_options(const Arguments& arguments) {
  constexpr std::array<std::pair<const char*, const char*>, 6> kFieldOfOption = {
      {{"etcd-port", "port"},
       {"quota-bytes", "quota_bytes"},
       {"compact-after", "compact_after_s"},
       {"progress", "progress_s"},
       {"rate", "requests_per_s"},
       {"first-revision", "first_revision"}}};
  json::object store;
  for (const auto& [option, field] : kFieldOfOption) {
    if (!arguments.has(option)) continue;
    const std::optional<uint64_t> number = parse_number(arguments.text(option));
    if (!number) {
      return Status(StatusCode::kInvalidArgument, std::string("--") + option + " takes a number");
    }
    store[field] = *number;
  }
  if (arguments.has("snapshot-format"))
    store["snapshot_format"] = arguments.text("snapshot-format");
  if (arguments.has("client-ca")) {
    const Result<std::string> pem =
        read_input(arguments.text("client-ca"), limits::kMiB, "a file of certificates");
    if (!pem) return pem.status();
    store["client_ca"] = *pem;
  }
  return store;
}

Exit show_endpoints(Session& session, const std::string& group) {
  const Answer answer = session.get("/v1/groups/" + client::percent_encode(group));
  if (!answer || !session.shows_tables()) return session.show_card({}, answer);
  const json::value document = answer.json();
  const json::array& endpoints = list_in(document, "etcd.endpoints");
  if (endpoints.empty()) {
    session.complain("the store has no endpoints yet: start its members with -etcd HOST");
    return Exit::kOk;
  }
  std::string line;
  for (const json::value& url : endpoints) {
    if (url.is_string()) line.append(line.empty() ? "" : ",").append(url.as_string().c_str());
  }
  session.write(printable(line) + "\n");
  return Exit::kOk;
}

}  // namespace multiraft::cli
