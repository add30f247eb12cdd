#pragma once
// Writes a backup to a real file, on another thread than the applier's.

#include "actors/disk/durable_paths.hpp"
#include "actors/node/process/callback_thread.hpp"
#include "actors/node/submission.hpp"

#include <optional>

namespace troupe::actors {

/// It reports its result once the file has its name, or has been deleted. Calls after that do nothing.
class backup_file final : public backup_sink, public std::enable_shared_from_this<backup_file> {
 public:
  /// @param path  absolute
  /// @param writer  does all I/O; must outlive the calls of this object
  backup_file(std::filesystem::path path, callback_thread& writer, std::function<void(reply)> done)
      : path_(std::move(path)), writer_(writer), done_(std::move(done)) {}

  bool is_answered() const { return is_answered_; }
  /// Reports the result, unless that has been done.
  void answer(reply result);

  bool has_room() const override { return queued_bytes_ < max_queued_bytes; }
  bool has_failed() const override { return is_answered(); }
  /// Creates the file. Call it first, so that a wrong path fails without a quorum.
  void restart() override;
  void write(std::string part) override;
  void complete(log_index index) override;
  void fail(std::string reason) override;

 private:
  static constexpr std::size_t max_queued_bytes = 4 << 20;

  /// Runs a step on the writer's thread. If it throws, the backup fails.
  void post(std::function<void()> step);

  std::filesystem::path path_;
  callback_thread& writer_;
  std::optional<disk::new_file> file_;
  std::atomic<std::size_t> queued_bytes_ = 0;
  std::atomic<bool> is_answered_ = false;
  std::function<void(reply)> done_;
};

} // namespace troupe::actors
