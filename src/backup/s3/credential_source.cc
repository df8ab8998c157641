#include "backup/s3/credential_source.h"

#include <algorithm>
#include <utility>

#include "backup/s3/role.h"
#include "base/typed_text.h"
#include "env/whole_file.h"

namespace multiraft::s3 {
namespace {

using Kind = CredentialOrigin::Kind;

/// A provider may fail, or return the same credentials until shortly before they expire.
constexpr int64_t kRenewalPauseNs = 10 * env::kSecond;

Result<Profile> read_profile(env::FileSystem& fs, const std::string& path, std::string_view name) {
  const Result<std::string> file = env::read_whole_file(fs, path, 1);
  if (!file) {
    return Status(StatusCode::kInvalidArgument,
                  "cannot read the S3 credentials: " + file.status().message());
  }
  Result<Profile> profile = parse_profile(*file, name);
  if (!profile) return Status(profile.status().code(), path + ": " + profile.status().message());
  return profile;
}

bool has_variable(const Options& options, const char* name) {
  return !trim_blanks(options.variable(name)).empty();
}

/// A continuous backup records the endpoint as a part of its location, and takes it from the flag
/// or the variables. The profile's endpoint is therefore refused instead of used.
Status check_endpoint(const Options& options, const SelectedProfile& profile) {
  if (!trim_blanks(options.endpoint).empty()) return Status::ok();
  std::string setting = profile.settings.endpoint_setting;
  if (has_variable(options, "AWS_ENDPOINT_URL_S3") || has_variable(options, "AWS_ENDPOINT_URL")) {
    setting = profile.settings.ignores_endpoint_variables ? "ignore_configured_endpoint_urls" : "";
  }
  if (setting.empty()) return Status::ok();
  return {StatusCode::kInvalidArgument,
          profile.path + ": the profile [" + profile.name + "] has " + setting +
              ", which is not supported; give the URL of the server with --s3-endpoint, or remove "
              "that setting"};
}

Result<CredentialOrigin> origin_in_file(env::FileSystem& fs, const SelectedProfile& selected,
                                        const Options& options) {
  const std::string& path = selected.path;
  const std::string& name = selected.name;
  const Profile& first = selected.settings;
  if (first.process.empty()) {
    // The file may be a pipe, which can be read only once.
    return CredentialOrigin{
        Kind::kFile, path,
        [&fs, path, name, unused = std::optional(first.keys)]() mutable -> Result<Credentials> {
          if (unused) return *std::exchange(unused, std::nullopt);
          const Result<Profile> profile = read_profile(fs, path, name);
          if (!profile) return profile.status();
          if (profile->process.empty()) return profile->keys;
          return Status(StatusCode::kInvalidArgument, path + " no longer has keys");
        }};
  }
  if (!options.run_command) {
    return Status(StatusCode::kInvalidArgument, path + ": this program cannot run commands");
  }
  return CredentialOrigin{
      Kind::kProvider, "the credential_process of " + path,
      [run = options.run_command, command = first.process]() -> Result<Credentials> {
        const Result<std::string> output = run(command);
        if (!output) return output.status();
        return parse_issued_credentials(*output, Issuer::kProcess);
      }};
}

}  // namespace

Result<std::optional<SelectedProfile>> select_profile(env::FileSystem& fs, const Options& options) {
  std::string path = options.credentials_file;
  if (path.empty() && !has_variable(options, "AWS_ACCESS_KEY_ID")) {
    path = options.variable("AWS_SHARED_CREDENTIALS_FILE");
  }
  if (path.empty()) return std::optional<SelectedProfile>();
  std::string name = options.variable("AWS_PROFILE");
  if (name.empty()) name = "default";
  Result<Profile> profile = read_profile(fs, path, name);
  if (!profile) return profile.status();
  return std::optional(SelectedProfile{path, name, std::move(*profile)});
}

Result<Options> apply_profile(const Options& options,
                              const std::optional<SelectedProfile>& profile) {
  if (!profile) return options;
  MR_RETURN_IF_ERROR(check_endpoint(options, *profile));
  Options applied = options;
  applied.variable = [variable = options.variable, region = profile->settings.region,
                      ca_bundle = profile->settings.ca_bundle](const std::string& name) {
    std::string value = variable(name);
    if (!trim_blanks(value).empty()) return value;
    // Of all the flags and variables for the region, this one has the lowest precedence.
    if (name == "AWS_DEFAULT_REGION") return region;
    return name == "AWS_CA_BUNDLE" ? ca_bundle : value;
  };
  return applied;
}

Result<CredentialOrigin> choose_credentials(env::FileSystem& fs, Transfers& transfers,
                                            const Options& options, const std::string& region,
                                            const std::optional<SelectedProfile>& profile) {
  if (profile) return origin_in_file(fs, *profile, options);
  const auto variable = [&](const char* name) {
    return std::string(trim_blanks(options.variable(name)));
  };
  const Credentials given{variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"),
                          variable("AWS_SESSION_TOKEN")};
  if (!given.access_key_id.empty() && !given.secret_access_key.empty()) {
    MR_RETURN_IF_ERROR(check_credentials(given));
    return CredentialOrigin{Kind::kVariables, "the AWS_* variables",
                            [given]() -> Result<Credentials> { return given; }};
  }
  // Half of a pair of keys is a mistake, and must not silently select another identity.
  if (given.access_key_id.empty() && given.secret_access_key.empty()) {
    if (has_variable(options, "AWS_PROFILE")) {
      return Status(StatusCode::kInvalidArgument,
                    "AWS_PROFILE is set, but ~/.aws is not read automatically; give the file of "
                    "that profile with --s3-credentials, or unset AWS_PROFILE");
    }
    const Result<std::optional<Role>> role = find_role(options, region);
    if (!role) return role.status();
    if (const std::optional<Role>& found = *role) {
      return CredentialOrigin{Kind::kProvider, found->name, [&fs, &transfers, role = *found] {
                                return assume_role(role, fs, transfers);
                              }};
    }
  }
  return Status(StatusCode::kInvalidArgument,
                "S3 needs credentials: set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, give "
                "a file with --s3-credentials, or give the pod or task a role. Neither ~/.aws nor "
                "the role of an EC2 instance is used automatically");
}

CredentialSource::~CredentialSource() {
  env::Executor* renewer = nullptr;
  {
    const MutexLock lock(mutex_);
    renewer = renewer_.get();
  }
  if (renewer != nullptr) renewer->stop();
}

Result<Credentials> CredentialSource::current() {
  std::optional<Credentials> old;
  uint64_t seen_fetches = 0;
  {
    const MutexLock lock(mutex_);
    const env::MonotonicTime now = env_.clock().now_since_boot();
    if (current_ && (!current_->expires_ns || now < renew_at_)) return *current_;
    if (current_ && (!expires_at_ || now < *expires_at_)) {
      if (!is_renewing_) start_renewal();
      return *current_;
    }
    // The other threads continue with the old credentials meanwhile.
    renew_at_ = now + kRenewalPauseNs;
    old = current_;
    seen_fetches = fetches_;
  }
  Result<Credentials> fetched = fetch(seen_fetches);
  if (!fetched && old) return *old;
  return fetched;
}

void CredentialSource::start_renewal() {
  is_renewing_ = true;
  if (!renewer_) renewer_ = env_.start_blocking_executor("s3-credentials");
  renewer_->post([this, seen_fetches = fetches_] {
    // A failure is reported if S3 rejects the old credentials.
    (void)fetch(seen_fetches);
    const MutexLock lock(mutex_);
    is_renewing_ = false;
  });
}

Result<Credentials> CredentialSource::replace(const Credentials& rejected) {
  uint64_t seen_fetches = 0;
  {
    const MutexLock lock(mutex_);
    if (current_ && *current_ != rejected) return *current_;
    seen_fetches = fetches_;
  }
  return fetch(seen_fetches);
}

Result<Credentials> CredentialSource::fetch(uint64_t seen_fetches) {
  const MutexLock fetching(fetch_mutex_);
  {
    const MutexLock lock(mutex_);
    if (fetches_ != seen_fetches) {
      if (current_ && last_failure_.is_ok()) return *current_;
      return last_failure_;
    }
  }
  Result<Credentials> fetched = origin_.fetch();
  const MutexLock lock(mutex_);
  ++fetches_;
  const int64_t lifetime_ns =
      fetched ? fetched->expires_ns.value_or(0) - env_.clock().wall_ns() : 0;
  const env::MonotonicTime now = env_.clock().now_since_boot();
  renew_at_ = now + std::max(kRenewalPauseNs, lifetime_ns / 2);
  if (fetched) {
    last_failure_ = Status::ok();
    current_ = *fetched;
    expires_at_ = lifetime_ns > 0 ? std::optional(now + lifetime_ns) : std::nullopt;
    return fetched;
  }
  last_failure_ = {fetched.status().code(),
                   "no credentials from " + origin_.name + ": " + fetched.status().message()};
  return last_failure_;
}

}  // namespace multiraft::s3
