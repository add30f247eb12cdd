#pragma once
// What a log entry carries for the state machine.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

namespace troupe::raft {

/// Immutable bytes whose meaning only the state machine knows. Copies share one allocation, so that passing
/// them between threads, the log and the network is cheap.
class entry_data {
 public:
  static constexpr std::string_view type_name = "data";
  static constexpr std::uint8_t code = 2;

  entry_data() = default;
  explicit entry_data(std::string_view bytes)
      : entry_data(build(bytes.size(), [&](char* out) { std::copy(bytes.begin(), bytes.end(), out); })) {}

  /// Creates the data in place, without a copy. `fill(char*)` must write all `size` bytes.
  template <class Fill>
  static entry_data build(std::size_t size, Fill fill) {
    auto bytes = std::make_shared_for_overwrite<char[]>(size);
    fill(bytes.get());
    entry_data data;
    data.bytes_ = std::move(bytes);
    data.size_ = size;
    return data;
  }

  /// The bytes. Valid as long as this object or a copy of it exists.
  std::string_view view() const { return {bytes_.get(), size_}; }
  std::size_t size() const { return size_; }

  bool operator==(const entry_data& other) const { return view() == other.view(); }

 private:
  std::shared_ptr<const char[]> bytes_;
  std::size_t size_ = 0;
};

} // namespace troupe::raft
