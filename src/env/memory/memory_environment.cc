#include "env/memory/memory_environment.h"

#include <deque>
#include <utility>

#include "base/lifetime.h"
#include "env/memory/memory_file_system.h"

namespace multiraft::env {
namespace {

/// Copies at once, on the caller's thread. Only the callbacks come later.
class MemoryWriter final : public DirectWriter {
 public:
  explicit MemoryWriter(Executor& owner) : owner_(owner) {}
  ~MemoryWriter() override { MemoryWriter::drain(); }

  void submit(std::span<const Write> writes, Callback<void(Status)> done) override {
    Status status;
    for (const Write& write : writes) {
      const std::string_view bytes(write.bytes.data(), write.bytes.size());
      if (status) status = write.file->write_at(write.offset, std::span(&bytes, 1));
    }
    finished_.emplace_back(std::move(done), std::move(status));
    owner_.post(if_alive(lifetime_, [this] { report_oldest(); }));
  }
  void drain() override {
    while (!finished_.empty()) report_oldest();
  }

 private:
  void report_oldest() {
    if (finished_.empty()) return;
    auto [done, status] = std::move(finished_.front());
    finished_.pop_front();
    done(std::move(status));  // May destroy this writer.
  }

  Executor& owner_;
  std::deque<std::pair<Callback<void(Status)>, Status>> finished_;
  Lifetime lifetime_;
};

class MemoryEnvironment final : public Environment {
 public:
  explicit MemoryEnvironment(std::unique_ptr<Environment> real) : real_(std::move(real)) {}

  FileSystem& file_system() override { return files_; }
  Result<std::unique_ptr<DirectWriter>> make_direct_writer(Executor& owner,
                                                           const std::string&) override {
    return std::unique_ptr<DirectWriter>(std::make_unique<MemoryWriter>(owner));
  }

  Clock& clock() override { return real_->clock(); }
  Network& network() override { return real_->network(); }
  EventLog& event_log() override { return real_->event_log(); }
  uint64_t random_u64() override { return real_->random_u64(); }
  std::unique_ptr<Executor> start_executor(const std::string& name) override {
    return real_->start_executor(name);
  }
  std::unique_ptr<Executor> start_blocking_executor(const std::string& name) override {
    return real_->start_blocking_executor(name);
  }
  std::unique_ptr<SharedThreads> start_shared_threads(
      const std::vector<std::string>& names) override {
    return real_->start_shared_threads(names);
  }

 private:
  const std::unique_ptr<Environment> real_;
  MemoryFileSystem files_;
};

}  // namespace

std::unique_ptr<Environment> with_files_in_memory(std::unique_ptr<Environment> real) {
  return std::make_unique<MemoryEnvironment>(std::move(real));
}

}  // namespace multiraft::env
