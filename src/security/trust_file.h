#pragma once
// Keeps the TrustRecords of a node in its state directory.

#include <map>
#include <string>
#include <vector>

#include "env/file_system.h"
#include "security/trust_records.h"

namespace multiraft::security {

/// Used by one thread at a time, which may block.
class TrustFile {
 public:
  /// With an empty `state_dir` the records are kept in memory only.
  TrustFile(env::FileSystem& fs, const std::string& state_dir)
      : fs_(fs), path_(state_dir.empty() ? "" : state_dir + "/" + kTrustFile) {}

  /// A missing file has no records. kInvalidArgument names the file and says what to do.
  Status load();
  /// Replaces records() without saving them.
  void update(RegistryTrust registry);
  /// Adds to records() without saving them.
  void add_revoked(const std::vector<std::string>& keys);
  /// Makes records() durable, unless they already are.
  Status save();
  const TrustRecords& records() const { return records_; }

 private:
  env::FileSystem& fs_;
  const std::string path_;
  TrustRecords records_;
  bool is_saved_ = true;
  /// By PEM text, so that a change of one store does not parse the certificates of all stores.
  std::map<std::string, std::vector<NamedKey>> parsed_;
};

}  // namespace multiraft::security
