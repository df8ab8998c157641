// The commands for a security directory. They need no server.

#include <sys/stat.h>
#include <unistd.h>

#include <optional>
#include <string>

#include "cli/session.h"
#include "env/posix/posix_env.h"
#include "security/authority.h"
#include "security/directory.h"

namespace multiraft::cli {
namespace {

constexpr uint64_t kCertificateDaysMax = 3'650;
constexpr const char* kWrongDays = "--days must be a number from 1 to 3650";

std::optional<int64_t> certificate_days(const Arguments& arguments) {
  const auto days = arguments.has("days") ? parse_number(arguments.text("days")) : 365;
  if (!days || *days == 0 || *days > kCertificateDaysMax) return std::nullopt;
  return static_cast<int64_t>(*days);
}

Exit explain_security_failure(Session& session, const Status& status) {
  session.complain(status.message());
  if (status.code() == StatusCode::kInvalidArgument) return Exit::kUsage;
  return status.code() == StatusCode::kAlreadyExists ? Exit::kPrecondition : Exit::kFailure;
}

Exit run_security_init(Session& session, const Arguments& arguments) {
  const std::string& directory = arguments.text("DIR");
  if (directory.empty()) return session.refuse_usage("DIR is empty");
  const Status made = security::create_directory(*env::make_posix_environment(), directory);
  if (!made) return explain_security_failure(session, made);
  session.show_fields({{"directory", directory},
                       {"next", "copy it to every node, and start them with -security_dir"}});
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
  session.show_fields({{"authority", directory + "/client-ca.crt"},
                       {"certificate", directory + "/client.crt"},
                       {"key", directory + "/client.key"},
                       {"expires", *expires}});
  return Exit::kOk;
}

json::object describe_rotation(security::RotationStep step) {
  const char* done = "only the new authority, gossip key and admin token are left";
  const char* next = "copy the directory to every node; then the rotation is complete";
  if (step == security::RotationStep::kTrustNew) {
    done = "a new authority, gossip key and admin token are accepted besides the old ones";
    next = "copy the directory to every node and ca.crt to every client, wait 10 s, run this again";
  } else if (step == security::RotationStep::kUseNew) {
    done = "the new authority, gossip key and admin token are used; the old ones are accepted";
    next =
        "copy the directory to every node and admin.token to its users, wait 10 s, run this again";
  }
  return {{"step", static_cast<int>(step)}, {"done", done}, {"next", next}};
}

/// A new file would belong to the caller, and the nodes could not read it.
bool belongs_to_another_user(const std::string& file) {
  struct stat status {};
  return ::stat(file.c_str(), &status) == 0 && status.st_uid != ::geteuid();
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
  if (belongs_to_another_user(directory + "/" + security::kAuthorityKeyFile)) {
    return session.fail(
        Exit::kPrecondition,
        "the files in " + directory +
            " belong to another user; nothing was changed. Run this as that user, for "
            "example with `sudo -u multiraft`");
  }
  const Status taken = security::take_rotation_step(*env, directory);
  if (!taken) return explain_security_failure(session, taken);
  session.show_card({{"step (of 3)", "step"}, {"done", "done"}, {"next", "next"}},
                    describe_rotation(*step));
  return Exit::kOk;
}

}  // namespace

std::vector<Command> security_commands() {
  const ArgumentSpec directory = {"DIR", "the security directory"};
  return {
      {"security init",
       "Creates a security directory with authorities, a gossip key and the admin's token.",
       {directory},
       {},
       run_security_init},
      {"security cert",
       "Issues a client certificate for a user.",
       {directory},
       {{"user", "NAME", "the user whom it identifies"},
        {"out", "FOLDER", "where NAME.crt and NAME.key are written"},
        {"days", "N", "how long it is valid (365)"}},
       run_security_cert},
      {"security tenant",
       "Creates an authority for the clients of one etcd store, and a first certificate.",
       {{"DIR", "a new directory; `security cert` issues further certificates from it"}},
       {{"days", "N", "how long the certificate is valid (365)"}},
       run_security_tenant},
      {"security rotate",
       "Takes the next of three steps that replace authority, gossip key and admin token.",
       {directory},
       {{"step", "N", "change nothing unless this step is the next one"}},
       run_security_rotate},
  };
}

}  // namespace multiraft::cli
