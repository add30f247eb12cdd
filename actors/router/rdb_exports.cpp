#include "actors/router/rdb_exports.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::actors {

std::optional<cluster::store_request> rdb_exports::add(const redis::export_request& request) {
  if (exports_.size() >= max_count) {
    responses_.add_reply(
        request.key,
        fmt::format("-ERR This node is already sending {} RDB files; try again later\r\n", max_count));
    return std::nullopt;
  }
  exports_.emplace(request.key, transfer{request});
  return cluster::store_request{request.key, 0, cluster::watch_keys{}}; // a read of no keys
}

void rdb_exports::on_read(cluster::request_key key, std::string reply) {
  if (reply.starts_with('-')) {
    exports_.erase(key);
    return responses_.add_reply(key, std::move(reply));
  }
  auto& current = exports_.at(key);
  using store::rdb::file_contents;
  current.writer = std::make_unique<store::rdb::file_writer>(
      context_.state.keyspace().state(), current.request.dialect,
      current.request.is_functions_only ? file_contents::libraries : file_contents::all);
}

void rdb_exports::resume(cluster::request_key key) {
  if (const auto found = exports_.find(key); found != exports_.end())
    found->second.waiting_since.reset();
}

void rdb_exports::cancel(cluster::request_key key) {
  if (const auto node = exports_.extract(key); node && node.mapped().writer)
    for (auto& table : node.mapped().writer->release())
      context_.state.lazy_free(std::move(table));
}

bool rdb_exports::has_work() const {
  return std::ranges::any_of(exports_, [](const auto& entry) { return entry.second.is_runnable(); }) &&
         responses_.has_room();
}

void rdb_exports::step() {
  for (auto next = exports_.begin(); next != exports_.end();)
    if (auto& current = (next++)->second; current.is_runnable() && responses_.has_room())
      write_chunk(current);
}

void rdb_exports::write_chunk(transfer& current) {
  constexpr std::size_t chunk_bytes = 128 << 10;
  const auto key = current.request.key;
  std::string bytes;
  bool is_last = false;
  try {
    is_last = current.writer->write_chunk(bytes, chunk_bytes);
  } catch (const store::rdb::format_error& error) {
    return abort(current, error.what());
  }
  if (bytes.empty())
    return;
  if (current.eof_mark.empty())
    bytes.insert(0, begin_reply(current));
  current.waiting_since = context_.now();
  if (is_last) {
    bytes += current.eof_mark;
    cancel(key);
  }
  responses_.add_chunk({key, std::move(bytes), is_last});
}

/// The size is not known in advance, so the file ends with a mark. The mark is chosen after the view was
/// taken, so a client cannot put it into a value to truncate the file.
std::string rdb_exports::begin_reply(transfer& current) const {
  constexpr std::size_t mark_bytes = 40;
  store::random_source rng(static_cast<std::uint64_t>(context_.now().since_start.count()),
                           store::hash_of(context_.setup.session));
  current.eof_mark = rng.hex_string(mark_bytes);
  const auto status = fmt::format("+FULLRESYNC {} 0\r\n", store::to_lower(rng.hex_string(mark_bytes)));
  return fmt::format("{}$EOF:{}\r\n", current.request.is_psync ? status : std::string(), current.eof_mark);
}

void rdb_exports::abort(const transfer& current, std::string_view reason) {
  const auto key = current.request.key;
  if (current.eof_mark.empty()) {
    responses_.add_reply(key, fmt::format("-ERR {}\r\n", reason));
  } else {
    context_.host.log(log_level::warning,
                      fmt::format("aborted the RDB export to client {}: {}", key.client, reason));
    responses_.add_abort({key});
  }
  cancel(key);
}

void rdb_exports::check_timeouts() {
  for (auto next = exports_.begin(); next != exports_.end();)
    if (const auto& current = (next++)->second;
        current.waiting_since && context_.now() >= *current.waiting_since + stall_timeout)
      abort(current, "the client has stopped reading");
}

void rdb_exports::on_snapshot_load() {
  for (auto next = exports_.begin(); next != exports_.end();)
    if (const auto& current = (next++)->second; current.writer)
      abort(current, "this node has fallen behind and is loading a snapshot");
}

} // namespace troupe::actors
