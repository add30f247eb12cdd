#pragma once
// The commands that write a key of a snapshot to the target.

#include "server/admin/import/snapshot.hpp"

#include <initializer_list>

namespace troupe::admin {

using command_sink = std::function<void(arg_list)>;

/// The total size of the arguments.
std::size_t size_of(const arg_list& command);
/// Whether the command is within Troupe's limits.
bool fits_in_request(const arg_list& command);

/// Replaces the key: with RESTORE or, if it is too large for that, with the commands of its type. Throws a
/// std::runtime_error if a single element is too large.
void write_key(const key_record& record, const command_sink& sink);
/// Throws a std::runtime_error with the reason if Troupe cannot store the key.
void check_storable(const key_record& record);

/// Spreads the elements of a variadic command over as many commands as they need.
class chunk_writer {
 public:
  /// @param prefix  begins each command: `RPUSH key`
  chunk_writer(arg_list prefix, const command_sink& sink)
      : prefix_(std::move(prefix)), command_(prefix_), sink_(sink) {}

  /// Adds arguments that belong together.
  void add(std::span<const std::string_view> element);
  void add(std::initializer_list<std::string_view> element) {
    add(std::span(element.begin(), element.end()));
  }
  void flush();

 private:
  arg_list prefix_;
  arg_list command_;
  std::size_t bytes_ = 0;
  const command_sink& sink_;
};

/// Writes a string of any length, with `first` (SET or APPEND) and then with APPEND.
void write_string(const char* first, const std::string& key, std::string_view bytes,
                  const command_sink& sink);
/// Strings are written in chunks of this size.
inline constexpr std::size_t string_chunk_bytes = 4 << 20;

} // namespace troupe::admin
