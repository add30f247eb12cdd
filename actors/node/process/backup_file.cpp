#include "actors/node/process/backup_file.hpp"

#include "actors/node/problems.hpp"

namespace troupe::actors {

void backup_file::answer(reply result) {
  if (!is_answered_.exchange(true))
    std::exchange(done_, nullptr)(std::move(result));
}

void backup_file::post(std::function<void()> step) {
  writer_.post([this, self = shared_from_this(), step = std::move(step)] {
    auto done = is_answered() ? std::expected<void, std::string>() : try_call("", step);
    if (!done || is_answered())
      file_.reset();
    if (!done)
      answer({outcome::no_effect, std::move(done.error())});
  });
}

void backup_file::restart() {
  post([this] { file_.emplace(path_); });
}

void backup_file::write(std::string part) {
  queued_bytes_ += part.size();
  post([this, part = std::move(part)] {
    file_->append(part);
    queued_bytes_ -= part.size();
  });
}

void backup_file::complete(log_index index) {
  post([this, index] {
    file_->publish();
    answer({outcome::ok, fmt::format("{} has the state at index {}", path_.string(), index.value)});
  });
}

void backup_file::fail(std::string reason) {
  post([reason = std::move(reason)] { throw std::runtime_error(reason); });
}

} // namespace troupe::actors
