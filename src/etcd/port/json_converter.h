#pragma once
// Converts between JSON and messages for one connection. Protobuf's JSON mapping is slow, so large
// inputs go to a thread that all ports share, and the worker goes on with its other groups.

#include <atomic>
#include <memory>
#include <string>
#include <string_view>

#include "admission/share.h"
#include "base/task.h"
#include "env/executor.h"
#include "etcd/port/json_mapping.h"
#include "etcd/port/json_pieces.h"

namespace multiraft::etcd {

/// Belongs to `worker`, which must outlive the tasks of `thread`. One conversion at a time.
class JsonConverter {
 public:
  /// Called on the worker; for a small input from within. kUnavailable: there is no memory.
  using Done = Callback<void(Result<std::string>)>;

  JsonConverter(env::Executor& worker, env::Executor& thread, std::shared_ptr<MemoryBudget> memory);
  ~JsonConverter() { abandon(); }
  JsonConverter(const JsonConverter&) = delete;
  JsonConverter& operator=(const JsonConverter&) = delete;

  /// As JsonRoute::requests_of() and answer_of().
  void parse(JsonRoute route, std::string_view body, Done done);
  void print(JsonRoute route, std::string message, Done done);
  /// As JsonPieces::convert(). `reserved` covers the piece, and is kept until it is converted.
  void print_piece(std::shared_ptr<JsonPieces> pieces, std::string piece,
                   std::shared_ptr<const MemoryCharge> reserved, Done done);
  bool is_busy() const { return static_cast<bool>(done_); }
  /// Ends the conversion without its callback. No other may follow.
  void abandon() { *is_abandoned_ = true; }

 private:
  using Work = Callback<Result<std::string>(std::string_view input)>;
  void convert(std::string input, Work work, Done done, bool is_reserved = false);

  env::Executor& worker_;
  env::Executor& thread_;
  const std::shared_ptr<MemoryBudget> memory_;
  const std::shared_ptr<std::atomic<bool>> is_abandoned_ = std::make_shared<std::atomic<bool>>();
  Done done_;
};

}  // namespace multiraft::etcd
