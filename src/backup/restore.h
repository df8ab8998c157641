#pragma once
// Brings a backup into a new cluster, whose groups are still empty.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/archive.h"
#include "backup/save.h"
#include "backup/state_reader.h"
#include "env/file_system.h"
#include "kv/record.h"
#include "kv/types.h"
#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::backup {

/// Where the groups of a former cluster are to be in this one: on the same nodes where these are
/// there, else on those with the fewest groups, and never on more nodes than there are.
class Placer {
 public:
  /// Ids ascend; one at least.
  explicit Placer(const std::vector<NodeId>& nodes);
  /// Voters or learners that were on `former`, besides those on `taken`.
  std::vector<NodeId> place(const std::vector<NodeId>& former, const std::vector<NodeId>& taken);

 private:
  std::vector<std::pair<size_t, NodeId>> load_;  ///< Replicas given to each node.
};

/// Every key comes back with its value, its revision and its time to live. Later revisions of a
/// group are above all that the former cluster can have given out: a client that has seen an ETag
/// there never meets it on another value here. Idempotency keys are not brought back.
///
/// Blocks; one thread. It may be repeated after an error, and goes on then with `goes_on`.
class Restorer {
 public:
  /// All outlive it. `client` takes no other calls meanwhile. `goes_on`: groups need not be empty.
  Restorer(client::Client& client, env::FileSystem& fs, std::string directory, bool goes_on,
           Progress progress)
      : client_(client),
        fs_(fs),
        directory_(std::move(directory)),
        goes_on_(goes_on),
        progress_(std::move(progress)) {}

  /// kConflict: the cluster has keys already, or is the one that was saved.
  Status run();

 private:
  Status create_groups(const registry::RegistryView& former);
  Status divide_ranges(const std::vector<std::string>& borders);
  Status set_rules(const std::vector<placement::Rule>& rules);
  Status check_empty(const std::string& keyspace) const;
  Status load(const ArchiveFile& file);
  /// Sends the rows that have gathered.
  Status send(GroupId group);
  Status post(GroupId group, const std::string& command, bool& moved);
  Status call(std::string target, std::string body, std::string method = "POST");

  client::Client& client_;
  env::FileSystem& fs_;
  const std::string directory_;
  const bool goes_on_;
  const Progress progress_;
  Archive archive_;
  kv::Revision floor_;
  std::vector<std::pair<std::string, std::string>> rows_;  ///< Keys and what is stored for them.
  size_t row_bytes_ = 0;
  uint64_t bytes_loaded_ = 0;
};

}  // namespace multiraft::backup
