// The commands for a security directory. They need no server.

#include <absl/strings/str_join.h>

#include <optional>
#include <string>

#include "base/typed_text.h"
#include "cli/session.h"
#include "env/posix/posix_env.h"
#include "security/authority.h"
#include "security/node_directory.h"
#include "security/rotation.h"

namespace multiraft::cli {
namespace {

constexpr uint64_t kCertificateDaysMax = 3'650;
/// Apple's clients refuse a server certificate that is valid for more than 825 days.
constexpr uint64_t kNodeCertificateDays = 730;
constexpr const char* kWrongDays = "--days must be a number from 1 to 3650";

std::optional<int64_t> certificate_days(const Arguments& arguments, uint64_t usual = 365) {
  const auto days = arguments.has("days") ? parse_number(arguments.text("days")) : usual;
  if (!days || *days == 0 || *days > kCertificateDaysMax) return std::nullopt;
  return static_cast<int64_t>(*days);
}

Exit explain_security_failure(Session& session, const Status& status) {
  session.complain(status.message());
  if (status.code() == StatusCode::kInvalidArgument) return Exit::kUsage;
  const bool is_refused =
      status.code() == StatusCode::kAlreadyExists || status.code() == StatusCode::kConflict;
  return is_refused ? Exit::kPrecondition : Exit::kFailure;
}

Exit run_security_init(Session& session, const Arguments& arguments) {
  const std::string& directory = arguments.text("DIR");
  if (directory.empty()) return session.refuse_usage("DIR is empty");
  const Status made = security::create_directory(*env::make_posix_environment(), directory);
  if (!made) return explain_security_failure(session, made);
  session.show_fields({{"directory", directory},
                       {"next",
                        "start nodes with -security_dir; in production, give each node its own "
                        "directory from `security node`"}});
  return Exit::kOk;
}

Exit run_security_node(Session& session, const Arguments& arguments) {
  const std::string& out = arguments.text("out");
  if (out.empty()) return session.refuse_usage("give --out, the directory for the node");
  const std::optional<int64_t> days = certificate_days(arguments, kNodeCertificateDays);
  if (!days) return session.refuse_usage(kWrongDays);
  security::NodeDirectoryRequest request{out, {}, *days};
  for (const std::string_view host : typed_list(arguments.text("hosts"))) {
    request.hosts.emplace_back(host);
  }
  const auto written = security::write_node_directory(*env::make_posix_environment(),
                                                      arguments.text("DIR"), request);
  if (!written) return explain_security_failure(session, written.status());
  if (written->has_skipped_step) {
    session.complain("warning: " + out +
                     " has missed a rotation step, or belonged to another cluster. Nodes with the "
                     "former files will refuse this node until they are updated too");
  }
  json::object fields = {{"directory", out}};
  if (written->expires.empty()) {
    fields["next"] = "add tls.crt and tls.key from your own CA, and copy the directory to the node";
  } else {
    fields["hosts"] = absl::StrJoin(written->hosts, ",");
    fields["expires"] = written->expires;
    fields["next"] = "copy the directory to the node's -security_dir";
  }
  session.show_fields(fields);
  return Exit::kOk;
}

Exit run_security_cert(Session& session, const Arguments& arguments) {
  const std::string& user = arguments.text("user");
  const std::string& folder = arguments.text("out");
  if (user.empty() || folder.empty()) return session.refuse_usage("give --user and --out");
  const std::optional<int64_t> days = certificate_days(arguments);
  if (!days) return session.refuse_usage(kWrongDays);
  const auto expires = security::issue_client_certificate(
      *env::make_posix_environment(), arguments.text("DIR"), {user, folder, *days});
  if (!expires) return explain_security_failure(session, expires.status());
  session.show_fields({{"certificate", folder + "/" + user + ".crt"},
                       {"key", folder + "/" + user + ".key"},
                       {"expires", *expires}});
  return Exit::kOk;
}

Exit run_security_tenant(Session& session, const Arguments& arguments) {
  const std::string& directory = arguments.text("DIR");
  if (directory.empty()) return session.refuse_usage("DIR is empty");
  const std::optional<int64_t> days = certificate_days(arguments);
  if (!days) return session.refuse_usage(kWrongDays);
  const auto env = env::make_posix_environment();
  const Status made = security::create_tenant_directory(*env, directory);
  if (!made) return explain_security_failure(session, made);
  const auto expires =
      security::issue_client_certificate(*env, directory, {"client", directory, *days});
  if (!expires) return explain_security_failure(session, expires.status());
  session.show_card({{"CA certificate", "authority"},
                     {"certificate", "certificate"},
                     {"key", "key"},
                     {"expires", "expires"},
                     {"next", "next"}},
                    json::object{{"authority", directory + "/client-ca.crt"},
                                 {"certificate", directory + "/client.crt"},
                                 {"key", directory + "/client.key"},
                                 {"expires", *expires},
                                 {"next",
                                  "give the clients their certificate before you set --client-ca, "
                                  "because the store then rejects plaintext clients immediately"}});
  return Exit::kOk;
}

json::object describe_rotation(security::RotationStep step, security::RotationScope scope) {
  const bool has_clients = scope == security::RotationScope::kWithClients;
  const char* done = "only the new secrets are left";
  std::string next =
      "update the files of every node (`security node`, or a copy of this directory)";
  if (step == security::RotationStep::kTrustNew) {
    done = "new secrets are accepted besides the old ones";
    next += ", give ca.crt to every client, wait 10 s, and run step 2";
  } else if (step == security::RotationStep::kUseNew) {
    done = "the new secrets are used, and the old ones are still accepted";
    if (has_clients) next += ", replace all client certificates with `security cert`";
    next += ", give admin.token to its users, wait 10 s, and run step 3";
  } else {
    next += "; the rotation is then complete";
  }
  const char* clients = has_clients ? "replaced; its former certificates stop working at step 3"
                                    : "NOT replaced; its key and its certificates stay valid";
  return {{"step", static_cast<int>(step)}, {"done", done}, {"client_ca", clients}, {"next", next}};
}

Exit run_security_rotate(Session& session, const Arguments& arguments) {
  const std::string& directory = arguments.text("DIR");
  const auto env = env::make_posix_environment();
  const auto step = security::next_rotation_step(env->file_system(), directory);
  if (!step) return explain_security_failure(session, step.status());
  const std::string number = std::to_string(static_cast<int>(*step));
  if (arguments.has("step") && arguments.text("step") != number) {
    return session.fail(Exit::kPrecondition, "the next step of " + directory + " is " + number +
                                                 "; nothing was changed");
  }
  std::optional<security::RotationScope> wanted;
  if (arguments.has("clients")) wanted = security::RotationScope::kWithClients;
  if (arguments.has("keep-clients")) {
    if (wanted) return session.refuse_usage("give either --clients or --keep-clients");
    wanted = security::RotationScope::kCluster;
  }
  const auto scope = security::take_rotation_step(*env, directory, wanted);
  if (!scope) return explain_security_failure(session, scope.status());
  session.show_card(
      {{"step (of 3)", "step"}, {"done", "done"}, {"client CA", "client_ca"}, {"next", "next"}},
      describe_rotation(*step, *scope));
  return Exit::kOk;
}

}  // namespace

std::vector<Command> security_commands() {
  const ArgumentSpec directory = {"DIR", "the security directory"};
  return {
      {"security init",
       "Creates a security directory with certificate authorities, a gossip key and the admin "
       "token.",
       {directory},
       {},
       run_security_init,
       kUsesOutput},
      {"security node",
       "Writes or updates the directory of one node, without CA keys or the admin's token.",
       {directory},
       {{"out", "DIR", "the node directory"},
        {"hosts", "LIST",
         "names and addresses at which clients reach the node (default: unchanged)"},
        {"days", "N", "how long its certificate is valid (default: 730)"}},
       run_security_node,
       kUsesOutput},
      {"security cert",
       "Issues a client certificate for a user.",
       {directory},
       {{"user", "NAME", "the user that the certificate identifies"},
        {"out", "DIR", "where NAME.crt and NAME.key are written"},
        {"days", "N", "how long it is valid (default: 365)"}},
       run_security_cert,
       kUsesOutput},
      {"security tenant",
       "Creates a certificate authority (CA) and a first client certificate for an etcd store.",
       {{"DIR", "a new directory; `security cert` issues further certificates from it"}},
       {{"days", "N", "how long the certificate is valid (default: 365)"}},
       run_security_tenant,
       kUsesOutput},
      {"security rotate",
       "Takes the next of three steps that replace both CAs, the gossip key and the admin token.",
       {directory},
       {{"step", "N", "change nothing unless this step is the next one"},
        {"keep-clients", "", "at step 1: keep the client CA, so that its certificates stay valid"},
        {"clients", "", "fail unless the rotation replaces the client CA"}},
       run_security_rotate,
       kUsesOutput},
  };
}

}  // namespace multiraft::cli
