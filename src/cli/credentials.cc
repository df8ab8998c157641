#include "cli/credentials.h"

#include <cstdlib>
#include <string>

#include "base/typed_text.h"
#include "env/posix/posix_env.h"
#include "security/directory.h"

namespace multiraft::cli {

Status read_credentials(const Arguments& arguments, client::Options& options) {
  const std::string& directory = arguments.text("security-dir");
  options.ca_file = arguments.text("cacert");
  if (options.ca_file.empty() && !directory.empty()) {
    options.ca_file = directory + "/" + security::kAuthorityFile;
  }
  options.cert_file = arguments.text("cert");
  options.key_file = arguments.text(kClientKeyArgument);
  if (options.cert_file.empty() != options.key_file.empty()) {
    return {StatusCode::kInvalidArgument, "--cert and --key must be used together"};
  }
  // There is no option for the token itself, because all users can see a command line.
  if (const char* token = std::getenv("MULTIRAFTCTL_TOKEN")) options.token = trim_blanks(token);
  options.token_file = arguments.text("token-file");
  // Who names other credentials does not want to act as the admin.
  if (options.token_file.empty() && options.token.empty() && options.cert_file.empty() &&
      !directory.empty()) {
    const Result<bool> is_of_node = env::make_posix_environment()->file_system().exists(
        directory + "/" + security::kAdminHashFile);
    if (is_of_node && *is_of_node) {
      options.cert_file = directory + "/" + security::kCertificateFile;
      options.key_file = directory + "/" + security::kKeyFile;
    } else {
      options.token_file = directory + "/" + security::kAdminTokenFile;
    }
  }
  return Status::ok();
}

}  // namespace multiraft::cli
