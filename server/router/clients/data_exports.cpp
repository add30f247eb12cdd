#include "server/router/clients/data_exports.hpp"

#include "protocol/encoding.hpp"
#include "server/store/rdb/file_writer.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

namespace {

/// The reply to SYNC or PSYNC.
class rdb_reply final : public snapshot_writer {
 public:
  rdb_reply(const context& node, state_machine& state, const resp::export_request& request)
      : file_(state.keyspace().state(), request.dialect,
              request.is_functions_only ? store::rdb::file_contents::libraries
                                        : store::rdb::file_contents::all,
              state.open_view(),
              request.reads_any_stream ? store::rdb::file_audience::troupe
                                       : store::rdb::file_audience::any_server) {
    // The size is not known in advance, so the file ends with a mark. The mark is chosen when the view is
    // taken, so a client cannot put it into a value to truncate the file.
    constexpr std::size_t mark_bytes = 40;
    random_source rng(static_cast<std::uint64_t>(node.now().since_start.count()),
                      store::hash_of(node.setup.session));
    eof_mark_ = rng.hex_string(mark_bytes);
    if (request.is_psync)
      prefix_ = fmt::format("+FULLRESYNC {} 0\r\n", store::to_lower(rng.hex_string(mark_bytes)));
    prefix_ += fmt::format("$EOF:{}\r\n", eof_mark_);
  }
  bool is_abandoned() const override { return file_.is_abandoned(); }

  bool write_chunk(std::string& out, std::size_t bytes) override {
    require(out.empty(), "each chunk of an RDB export needs a buffer of its own");
    const bool is_last = file_.write_chunk(out, bytes);
    if (!out.empty())
      out.insert(0, std::exchange(prefix_, {}));
    if (is_last)
      out += eof_mark_;
    return is_last;
  }

 private:
  store::rdb::file_writer file_;
  std::string prefix_; ///< until it is written
  std::string eof_mark_;
};

/// The reply to TROUPE BACKUP.
class backup_reply final : public snapshot_writer {
 public:
  explicit backup_reply(store::backup_view view) : view_(std::move(view)) {}

  bool is_abandoned() const override { return view_.data->is_abandoned(); }

  bool write_chunk(std::string& out, std::size_t bytes) override {
    if (!std::exchange(has_header_, true))
      append(out, view_.header);
    cluster::backup_data data;
    const bool is_last = view_.data->write_chunk(data.bytes, bytes);
    hasher_.add_chunk(data.bytes);
    append(out, std::move(data));
    if (is_last)
      append(out, cluster::backup_end{hasher_.value()});
    return is_last;
  }

 private:
  static void append(std::string& out, const cluster::backup_part& part) {
    std::string bytes;
    encoding::write(bytes, part);
    out += fmt::format("${}\r\n{}\r\n", bytes.size(), bytes);
  }

  store::backup_view view_;
  stable_hasher hasher_;
  bool has_header_ = false;
};

} // namespace

bool data_exports::add(const resp::export_request& request) {
  if (exports_.size() >= max_count) {
    responses_.add_error(
        request.key,
        fmt::format("ERR This node is already sending {} RDB files or backups; try again later", max_count));
    return false;
  }
  exports_.emplace(request.key, transfer{request});
  return true;
}

void data_exports::on_read(cluster::request_key key, store::result result) {
  if (!exports_.contains(key))
    return;
  if (cluster::failure_of(result.outcome) != nullptr) {
    exports_.erase(key);
    return responses_.add_result(key, std::move(result));
  }
  auto& current = exports_.at(key);
  if (current.request.is_backup)
    current.reply = std::make_unique<backup_reply>(state_.take_backup());
  else
    current.reply = std::make_unique<rdb_reply>(context_, state_, current.request);
}

void data_exports::resume(cluster::request_key key) {
  if (const auto found = exports_.find(key); found != exports_.end())
    found->second.waiting_since.reset();
}

void data_exports::cancel(cluster::request_key key) { exports_.erase(key); }

bool data_exports::has_work() const {
  return std::ranges::any_of(exports_, [](const auto& entry) { return entry.second.is_runnable(); }) &&
         responses_.has_room();
}

void data_exports::step() {
  for (auto next = exports_.begin(); next != exports_.end();)
    if (auto& current = (next++)->second; current.is_runnable() && responses_.has_room())
      write_chunk(current);
}

void data_exports::write_chunk(transfer& current) {
  constexpr std::size_t chunk_bytes = 128 << 10;
  if (current.reply->is_abandoned())
    return abort(
        current,
        "too much of the data has changed meanwhile, and its old version no longer fits into memory");
  const auto key = current.request.key;
  std::string bytes;
  bool is_last = false;
  try {
    is_last = current.reply->write_chunk(bytes, chunk_bytes);
  } catch (const store::rdb::format_error& error) {
    return abort(current, error.what());
  }
  if (bytes.empty())
    return;
  current.has_begun = true;
  current.waiting_since = context_.now();
  if (is_last)
    cancel(key);
  responses_.add_chunk({key, std::move(bytes), is_last});
}

void data_exports::abort(const transfer& current, std::string_view reason) {
  const auto key = current.request.key;
  if (!current.has_begun) {
    responses_.add_error(key, fmt::format("ERR {}", reason));
  } else {
    context_.host.log(actors::log_level::warning,
                      fmt::format("aborted the {} to client {}: {}",
                                  current.request.is_backup ? "backup" : "RDB export", key.client, reason));
    responses_.add_abort({key});
  }
  cancel(key);
}

void data_exports::check_timeouts() {
  for (auto next = exports_.begin(); next != exports_.end();)
    if (const auto& current = (next++)->second;
        current.waiting_since && context_.now() >= *current.waiting_since + stall_timeout)
      abort(current, "the client has stopped reading");
}

void data_exports::on_snapshot_load() {
  for (auto next = exports_.begin(); next != exports_.end();)
    if (const auto& current = (next++)->second; current.reply)
      abort(current, "this node has fallen behind and is loading a snapshot");
}

} // namespace troupe::router
