#include "server/admin/backup_download.hpp"

#include "app/print.hpp"
#include "protocol/added_field.hpp"
#include "server/store/reply.hpp"

#include <fmt/format.h>

namespace troupe::admin {

backup_download::backup_download(const endpoint& node) : address_(node), node_(node) {
  node_.send({"TROUPE", "BACKUP"});
  const auto first = receive_part(net::max_status_reply_bytes);
  const auto* const header = std::get_if<cluster::backup_header>(&first);
  constexpr std::int64_t max_ms = std::int64_t{1} << 53U;
  if (!header || header->member == no_replica || header->time.ms < 0 || header->time.ms > max_ms ||
      header->unix_offset_ms < -max_ms || header->unix_offset_ms > max_ms)
    node_.fail("protocol error: expected the header of a backup");
  header_ = *header;
}

bool backup_download::write_chunk(std::string& out, std::size_t) {
  // Only strings are split between parts, so another element can make one much larger than usual.
  const auto part = receive_part(net::max_data_reply_bytes);
  if (const auto* const data = std::get_if<cluster::backup_data>(&part)) {
    hasher_.add_chunk(data->bytes);
    out += data->bytes;
    return false;
  }
  const auto* const end = std::get_if<cluster::backup_end>(&part);
  if (!end || end->checksum != hasher_.value())
    node_.fail("the backup was corrupted in transit");
  return true;
}

/// Sends the backup's age, because this machine's clock may be wrong, and the header has only the time of the
/// last entry, which is long ago in an idle cluster.
void backup_download::confirm() const {
  try {
    admin_client node(address_);
    const auto age = (std::chrono::steady_clock::now() - started_at_) / std::chrono::seconds(1);
    node.execute({"TROUPE", "BACKUP", "DONE", std::to_string(age)});
  } catch (const std::exception& error) {
    app::print(stderr, "Warning: the backup is complete, but the cluster has not recorded its time: {}\n",
               error.what());
  }
}

void backup_download::check_unfinished_part(std::size_t max_bytes) const {
  if (input_.empty())
    return;
  const auto line = std::string_view(input_).substr(0, input_.find("\r\n"));
  if (line.size() > net::reply_parser::max_line_bytes || (input_[0] != '$' && input_[0] != '-'))
    node_.fail("protocol error: expected a part of a backup");
  if (line.size() < input_.size() && parse_unsigned(line.substr(1)).value_or(UINT64_MAX) > max_bytes)
    node_.fail(fmt::format("protocol error: a part of the backup exceeds {} MiB", max_bytes >> 20U));
}

cluster::backup_part backup_download::receive_part(std::size_t max_bytes) {
  constexpr std::chrono::seconds silence_timeout(60);
  std::string_view rest = input_;
  auto reply = store::next_reply(rest);
  for (; reply.empty(); reply = store::next_reply(rest = input_)) {
    check_unfinished_part(max_bytes);
    const auto received = node_.receive(silence_timeout);
    if (received.empty())
      node_.fail(fmt::format("nothing received for {} seconds", silence_timeout.count()));
    input_ += received;
  }
  const auto reply_bytes = reply.size();
  const auto token = *store::next_token(reply);
  if (token.kind == '-')
    node_.fail(fmt::format("TROUPE BACKUP: {}", token.text));
  encoding::reader in(token.text);
  cluster::backup_part part;
  encoding::serializer<cluster::backup_part>::read(in, part);
  if (!encoding::skip_added_fields(in))
    node_.fail("protocol error: malformed part of a backup");
  input_.erase(0, reply_bytes);
  return part;
}

} // namespace troupe::admin
