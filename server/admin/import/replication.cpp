#include "server/admin/import/replication.hpp"

#include "app/print.hpp"
#include "server/admin/import/progress.hpp"
#include "server/resp/limits.hpp"
#include "server/store/text/ascii.hpp"

namespace troupe::admin {

namespace {

/// The default `repl-timeout` of Redis. A master sends a PING every ten seconds.
constexpr std::chrono::seconds silence_timeout(60);

/// `+FULLRESYNC id offset`
std::optional<replication_position> parse_full_resync(std::string_view line) {
  if (store::take_until(line, ' ') != "+FULLRESYNC")
    return std::nullopt;
  const auto id = store::take_until(line, ' ');
  const auto offset = parse_unsigned(line);
  return offset ? std::optional(replication_position{std::string(id), *offset}) : std::nullopt;
}

} // namespace

replica_connection::replica_connection(const endpoint& master, purpose use) : master_(master) {
  // Each server rejects the options that it does not know. Valkey sends field TTLs only to version 9.
  std::vector<arg_list> options{{"CLIENT", "SETNAME", "troupe-import"},
                                {"REPLCONF", "capa", "eof", "capa", "psync2", "capa", "troupe-streams"},
                                {"REPLCONF", "version", "9.0.0"}};
  if (use == purpose::snapshot_only)
    options.push_back({"REPLCONF", "rdb-only", "1"});
  master_.call_all(options);
}

std::string replica_connection::read_reply_line() {
  auto line = read_line();
  if (line.starts_with('-'))
    throw sync_refused(fmt::format("{} refuses PSYNC: {}", master_.address(), line.substr(1)));
  return line;
}

snapshot replica_connection::full_sync() {
  snapshot result{master_.address()};
  master_.send({"PSYNC", "?", "-1"});
  result.position = parse_full_resync(read_reply_line());
  if (!result.position)
    master_.fail("protocol error: expected FULLRESYNC");
  receive_file(read_reply_line(), result.file);
  return result;
}

bool replica_connection::partial_sync(replication_position& position) {
  master_.send({"PSYNC", position.id, std::to_string(position.offset + 1)});
  const auto line = read_reply_line();
  std::string_view rest = line;
  if (store::take_until(rest, ' ') != "+CONTINUE")
    return false;
  if (!rest.empty())
    position.id = rest;
  return true;
}

/// The header is `$length`, or `$EOF:mark` if the mark follows the file. After a mark, the master sends
/// nothing until the first acknowledgement.
void replica_connection::receive_file(const std::string& header, spool_file& file) {
  constexpr std::string_view mark_prefix = "$EOF:";
  const auto mark = header.starts_with(mark_prefix) ? header.substr(mark_prefix.size()) : "";
  const auto length = mark.empty() ? parse_unsigned(header.substr(1)) : UINT64_MAX;
  if (!header.starts_with('$') || !length)
    master_.fail("protocol error: expected a snapshot");
  progress receiving;
  for (std::uint64_t stored = 0;; read_more()) {
    const bool has_mark = !mark.empty() && input_.ends_with(mark);
    const auto bytes =
        std::min<std::uint64_t>(input_.size() - std::min(input_.size(), mark.size()), *length - stored);
    file.append(std::string_view(input_).substr(0, bytes));
    input_.erase(0, has_mark ? input_.size() : bytes);
    stored += bytes;
    if (!file.may_be_rdb())
      master_.fail("protocol error: the snapshot is not an RDB file");
    if (has_mark || stored == *length)
      return;
    receiving.report(
        [&] { return fmt::format("Receiving from {}: {}", master_.address(), format_megabytes(stored)); });
  }
}

std::string replica_connection::read_line() {
  for (progress waiting;; read_more()) {
    input_.erase(0, input_.find_first_not_of('\n'));
    if (const auto end = input_.find("\r\n"); end != input_.npos && end > 0) {
      auto line = input_.substr(0, end);
      input_.erase(0, end + 2);
      return line;
    }
    if (input_.size() > resp::max_line_bytes)
      master_.fail("protocol error: the reply is too long");
    waiting.report([&] { return fmt::format("Waiting for {} to start a snapshot", master_.address()); });
  }
}

void replica_connection::read_more() {
  auto buffered = std::exchange(input_, {});
  buffered += receive(std::chrono::seconds(1));
  input_ = std::move(buffered);
}

std::string replica_connection::receive(std::chrono::milliseconds timeout) {
  auto bytes = input_.empty() ? master_.receive(timeout) : std::exchange(input_, {});
  if (!bytes.empty())
    last_input_at_ = steady::now();
  else if (steady::now() - last_input_at_ > silence_timeout)
    master_.fail(fmt::format("nothing received for {} seconds", silence_timeout.count()));
  return bytes;
}

void replica_connection::acknowledge(std::uint64_t offset) {
  master_.send({"REPLCONF", "ACK", std::to_string(offset)});
}

snapshot take_snapshot(const endpoint& server) {
  try {
    return replica_connection(server, replica_connection::purpose::snapshot_only).full_sync();
  } catch (const sync_refused& error) {
    app::print(stderr, "{}. Using SCAN and DUMP instead.\n", error.what());
    return scan_snapshot(server);
  }
}

} // namespace troupe::admin
