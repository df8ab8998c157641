#include "cli/store_options.h"

#include <algorithm>
#include <array>
#include <boost/json/serialize.hpp>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "cli/input.h"
#include "cli/session.h"

namespace multiraft::cli {
namespace {

Status check_quota_unit(const Arguments& arguments) {
  constexpr uint64_t kSuspiciousBytesMax = 16'384;
  const uint64_t bytes = parse_number(arguments.text("quota-bytes")).value_or(0);
  if (bytes == 0 || bytes > kSuspiciousBytesMax || arguments.has("force")) return Status::ok();
  const std::string number = std::to_string(bytes);
  return {StatusCode::kInvalidArgument,
          "a quota of " + number + " bytes leaves almost no room for keys; write the unit, as in " +
              "--quota-bytes " + number + (bytes <= 64 ? "GiB" : "MiB") + ", or add --force"};
}

/// etcd reads a plain number for its automatic compaction as hours.
Status check_history_unit(const Arguments& arguments) {
  const uint64_t seconds = parse_number(arguments.text("compact-after")).value_or(0);
  if (seconds >= 300 || seconds % 60 == 0 || arguments.has("force")) return Status::ok();
  const std::string number = std::to_string(seconds);
  return {StatusCode::kInvalidArgument,
          "the store would keep old revisions for only " + number +
              "s; if you mean hours, as etcd does, write --compact-after " + number +
              "h, and otherwise add --force"};
}

std::optional<uint64_t> store_number(const json::value& group, const std::string& name) {
  const json::value* field = find_field(group, "etcd." + name);
  if (field == nullptr || !field->is_int64()) return std::nullopt;
  return static_cast<uint64_t>(field->get_int64());
}

}  // namespace

std::vector<OptionSpec> store_options(std::vector<OptionSpec> more) {
  std::vector<OptionSpec> options = {
      {"etcd-port", "PORT", "the port on which the group serves the etcd v3 API"},
      {"quota-bytes", "SIZE", "maximum size of the store, in bytes or with a unit (default: 2GiB)"},
      {"force", "", "accept a tiny quota, one below the space in use, or a very short history"},
      {"compact-after", "SECONDS", "the store compacts revisions older than this (0: never)"},
      {"progress", "SECONDS", "interval of the store's progress notifications (default: 600)"},
      {"rate", "N", "requests per second that each node serves for the store (0: no limit)"},
      {"snapshot-format", "FORMAT", "what `etcdctl snapshot save` gets: etcd or multiraft (etcd)"},
      {"client-ca", "FILE",
       "require TLS and a client certificate from this CA; a running store closes its connections "
       "and rejects plaintext clients immediately, even on permissive nodes",
       Dash::kStandardStream}};
  options.insert(options.end(), more.begin(), more.end());
  return options;
}

Result<json::object> read_store_options(const Arguments& arguments) {
  MR_RETURN_IF_ERROR(check_quota_unit(arguments));
  MR_RETURN_IF_ERROR(check_history_unit(arguments));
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

Exit check_quota_against_use(Session& session, const Arguments& arguments, std::string& etag) {
  const uint64_t quota = parse_number(arguments.text("quota-bytes")).value_or(0);
  if (quota == 0 || arguments.has("force")) return Exit::kOk;
  const std::string target = "/v1/groups/" + client::percent_encode(arguments.text("GROUP"));
  const Answer answer = session.get(target);
  if (!answer) return answer.exit;
  const json::value group = answer.json();
  etag = text_in(group, "etag");
  // A higher quota is never wrong. The server itself refuses a group that is not a store.
  if (quota >= store_number(group, "quota_bytes").value_or(0)) return Exit::kOk;
  // Only members know the size, and one that lags behind reports an old one.
  std::optional<uint64_t> used = store_number(group, "used_bytes");
  for (const json::value& member : member_ids(group)) {
    const json::value view = session.peek(target + "?node=" + json::serialize(member));
    used = std::max(used, store_number(view, "used_bytes"));
  }
  if (!used) {
    return session.fail(Exit::kUnavailable,
                        "no member has reported the size of the store, which the lower quota must "
                        "exceed; retry, or add --force");
  }
  if (quota > *used) return Exit::kOk;
  return session.refuse_usage("the store uses " + std::to_string(*used) +
                              " bytes, so it would refuse all puts with a quota of " +
                              std::to_string(quota) +
                              " bytes; give a larger size with its unit, such as 8GiB, or add "
                              "--force");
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
