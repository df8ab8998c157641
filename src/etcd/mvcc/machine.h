#pragma once
// Executes the commands of a store: a command and ordered rows give an answer and changed rows.

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "etcd/mvcc/command.h"
#include "etcd/mvcc/types.h"
#include "kv/store.h"

namespace multiraft::mvcc {

/// What one command has done.
struct Applied final : kv::StoreEffect {
  Kind kind = Kind::kSweep;
  Origin origin{};
  /// The error is always set; the response only if the interest had the asker of `origin`, and
  /// never for the kinds from kConfigure on.
  Answer answer{};
  int64_t revision_before = 0;
  Meta meta{};  ///< Afterwards.
  /// Granted, renewed or ended, in this order of time. Always set.
  std::vector<Lease> leases{};
  /// What was wanted when the command ran. A watcher that needs more reads the history.
  kv::StoreInterest interest{};
  /// With interest.events: all changes after `revision_before`, except after a jump.
  std::vector<mvccpb::Event> events{};
};

/// Errors are those of `rows`. Without enough `memory` only the answer is lost.
Result<std::unique_ptr<Applied>> execute(std::string_view command, kv::StoreRows& rows,
                                         const kv::StoreInterest& interest,
                                         const AnswerMemory& memory = {});

/// The base of what a node gives to its engine as KvListeners::stores.
class Machine : public kv::StoreMachine {
 public:
  Result<std::unique_ptr<kv::StoreEffect>> run(std::string_view command, kv::StoreRows& rows,
                                               const kv::StoreInterest& interest) const final;
  /// For the effects that committed() gets. Their parts may be moved away.
  static Applied& applied(kv::StoreEffect& effect) { return static_cast<Applied&>(effect); }

 protected:
  /// Before the first command.
  void set_answer_memory(AnswerMemory memory) { answer_memory_ = std::move(memory); }

 private:
  AnswerMemory answer_memory_;
};

}  // namespace multiraft::mvcc
