#include "cli/store_options.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "cli/input.h"
#include "cli/session.h"
#include "client/api/groups.h"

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

}  // namespace

std::vector<OptionSpec> store_options(std::vector<OptionSpec> more) {
  std::vector<OptionSpec> options = {
      {"etcd-port", "PORT", "the port on which the group serves the etcd v3 API"},
      {"quota-bytes", "SIZE", "maximum size of the store, in bytes or with a unit (default: 2GiB)"},
      {"force", "", "accept a tiny quota, one below the space in use, or a very short history"},
      {"compact-after", "SECONDS", "the store compacts revisions older than this (0: never)"},
      {"progress", "SECONDS", "interval of the store's progress notifications (default: 600)"},
      {"rate", "N", "requests per second that each node serves for the store (0: no limit)"},
      {"max-txn-ops", "N", "operations in one transaction of the store (default: 128)"},
      {"max-request-bytes", "SIZE",
       "size of one request that writes to the store (default: 1536KiB)"},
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
  constexpr std::array<std::pair<const char*, const char*>, 8> kFieldOfOption = {
      {{"etcd-port", "port"},
       {"quota-bytes", "quota_bytes"},
       {"compact-after", "compact_after_s"},
       {"progress", "progress_s"},
       {"rate", "requests_per_s"},
       {"max-txn-ops", "max_txn_ops"},
       {"max-request-bytes", "max_request_bytes"},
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
  const std::string& id = arguments.text("GROUP");
  const auto group = session.call(client_api::get_group(id));
  if (!group) return group.exit;
  etag = group->etag.value_or("");
  // A higher quota is never wrong. The server itself refuses a group that is not a store.
  if (!group->etcd || quota >= group->etcd->quota_bytes) return Exit::kOk;
  // Only members know the size, and one that lags behind reports an old one.
  std::optional<uint64_t> used = group->etcd->used_bytes;
  for (const responses::Member& member : group->members) {
    const auto view =
        session.peek(client_api::get_group(id).with_parameter("node", std::to_string(member.id)));
    if (view->etcd) used = std::max(used, view->etcd->used_bytes);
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
  const auto answer = session.call(client_api::get_group(group));
  if (!answer || !session.shows_tables()) return session.show_card({}, answer);
  if (!answer->etcd || answer->etcd->endpoints.empty()) {
    session.complain("the store has no endpoints yet: start its members with -etcd HOST");
    return Exit::kOk;
  }
  session.write(printable(absl::StrJoin(answer->etcd->endpoints, ",")) + "\n");
  return Exit::kOk;
}

}  // namespace multiraft::cli
