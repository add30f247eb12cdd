#pragma once
// Splits the replication stream into commands.

#include "server/admin/admin_client.hpp"

#include <optional>

namespace troupe::admin {

struct replicated_command {
  std::uint64_t database;
  arg_list args; ///< the name is in upper case
};

/// Unlike the server's parser, it accepts a command of up to `net::max_data_reply_bytes`, and it counts
/// bytes. It handles SELECT itself.
class command_stream {
 public:
  /// @param offset, database  at the first byte
  command_stream(std::uint64_t offset, std::uint64_t database) : offset_(offset), database_(database) {}

  void feed(std::string_view bytes);
  /// Returns nullopt if it needs more bytes or has reached `limit`. Throws a std::runtime_error if the stream
  /// is malformed, or a command is too large.
  std::optional<replicated_command> next(std::uint64_t limit);
  /// The end of the last complete command.
  std::uint64_t offset() const { return offset_; }

 private:
  bool read_args();
  /// Consumes a line such as `$3`.
  std::optional<std::size_t> read_header(char kind);
  void consume(std::size_t bytes);

  std::uint64_t offset_;
  std::uint64_t database_;
  std::string buffer_;
  std::size_t consumed_ = 0;        ///< of the buffer
  std::uint64_t command_bytes_ = 0; ///< consumed since `offset_`
  std::optional<std::size_t> arg_count_;
  std::optional<std::size_t> arg_length_;
  arg_list args_;
};

} // namespace troupe::admin
