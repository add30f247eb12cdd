#include "server/admin/import/replica_link.hpp"

#include "app/print.hpp"
#include "server/admin/import/progress.hpp"

namespace troupe::admin {

namespace {

/// Frequent acknowledgements also answer REPLCONF GETACK, without parsing the stream.
constexpr std::chrono::milliseconds link_tick(100);
constexpr std::chrono::seconds reconnect_timeout(60);
constexpr std::uint64_t discard_interval_bytes = 16 << 20;

} // namespace

replica_link::replica_link(endpoint master, std::unique_ptr<replica_connection> established,
                           replication_position start)
    : master_(std::move(master)), start_offset_(start.offset), connection_(std::move(established)),
      received_(std::move(start)), thread_([this] { run(); }) {}

replica_link::~replica_link() {
  is_stopping_ = true;
  thread_.join();
}

// ---- the caller's thread

std::string replica_link::read(std::chrono::milliseconds timeout) {
  std::unique_lock lock(mutex_);
  const auto read_offset = start_offset_ + read_bytes_;
  changed_.wait_for(lock, timeout, [&] { return received_.offset > read_offset || error_; });
  if (received_.offset == read_offset && error_)
    std::rethrow_exception(error_);
  auto bytes = spool_.read(read_bytes_);
  lock.unlock();
  const auto before = std::exchange(read_bytes_, read_bytes_ + bytes.size());
  if (before / discard_interval_bytes != read_bytes_ / discard_interval_bytes)
    spool_.discard_before(before);
  return bytes;
}

void replica_link::set_applied(std::uint64_t offset) {
  applied_ = offset;
  const std::lock_guard lock(mutex_);
  while (!arrivals_.empty() && (arrivals_.size() > 1 ? arrivals_[1].offset : received_.offset) <= offset)
    arrivals_.pop_front();
}

replication_position replica_link::received() const {
  const std::lock_guard lock(mutex_);
  return received_;
}

replica_link::backlog replica_link::lag() const {
  const std::lock_guard lock(mutex_);
  if (arrivals_.empty())
    return {};
  return {received_.offset - std::max(start_offset_, applied_.load()),
          steady::now() - arrivals_.front().time};
}

// ---- the link's thread

void replica_link::run() {
  try {
    while (const auto reason = receive_until_lost()) {
      app::print(stderr, "{}. Reconnecting.\n", *reason);
      reconnect();
    }
  } catch (const std::exception&) {
    const std::lock_guard lock(mutex_);
    error_ = std::current_exception();
    changed_.notify_one();
  }
}

std::optional<std::string> replica_link::receive_until_lost() {
  for (auto next_acknowledgement = steady::now(); !is_stopping_;) {
    std::string bytes;
    try {
      if (steady::now() >= next_acknowledgement) {
        connection_->acknowledge(applied_);
        next_acknowledgement = steady::now() + link_tick;
      }
      bytes = connection_->receive(link_tick);
    } catch (const std::runtime_error& error) {
      return error.what();
    }
    if (!bytes.empty())
      store(bytes);
  }
  return std::nullopt;
}

void replica_link::store(std::string_view bytes) {
  // Under the lock, so that `read` never returns more than `received_` covers.
  const std::lock_guard lock(mutex_);
  spool_.append(bytes);
  if (arrivals_.empty() || steady::now() - arrivals_.back().time >= link_tick)
    arrivals_.push_back({received_.offset, steady::now()});
  received_.offset += bytes.size();
  changed_.notify_one();
}

/// The spool is a byte-exact copy of the stream, so it can continue in the middle of a command.
void replica_link::reconnect() {
  auto position = received();
  bool is_continued = false;
  for (const auto deadline = steady::now() + reconnect_timeout; !is_stopping_;) {
    try {
      connection_.reset();
      connection_ = std::make_unique<replica_connection>(master_, replica_connection::purpose::replicate);
      is_continued = connection_->partial_sync(position);
      break;
    } catch (const std::runtime_error&) {
      if (steady::now() > deadline)
        throw;
      std::this_thread::sleep_for(link_tick);
    }
  }
  if (!is_continued) {
    connection_.reset();
    throw std::runtime_error(fmt::format("{} cannot continue its replication stream at offset {}: it has "
                                         "restarted, or its repl-backlog-size is too small",
                                         master_.address, position.offset));
  }
  app::print(stderr, "Reconnected to {} with a partial resync.\n", master_.address);
  const std::lock_guard lock(mutex_);
  received_.id = position.id;
}

} // namespace troupe::admin
