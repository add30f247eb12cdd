#pragma once
// A client command. Opaque to everything except the state machine.

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <memory>
#include <new>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>

namespace troupe {

/// An immutable list of byte strings, such as `SET key value`. Uses a single allocation that copies share, so
/// that passing it between threads, the log and the network is cheap.
class command {
 public:
  command() = default;
  command(std::initializer_list<std::string_view> args)
      : command(std::span<const std::string_view>(args.begin(), args.size())) {}
  explicit command(std::span<const std::string_view> args) { assign(args); }
  /// Copies any other container of strings, such as a `std::vector<std::string>`.
  template <class Strings>
  requires(!std::is_convertible_v<const Strings&, std::span<const std::string_view>>) &&
      requires(const Strings& args) {
    std::string_view(*args.begin()), args.size();
  }
  explicit command(const Strings& args) { assign(args); }

  std::size_t size() const { return size_; }
  bool empty() const { return size() == 0; }

  /// The arguments, beginning with the command's name. Valid as long as this command or a copy of it exists.
  std::span<const std::string_view> args() const {
    return {reinterpret_cast<const std::string_view*>(cells_.get()), size_};
  }
  /// Returns an argument; 0 is the command's name. Throws std::out_of_range if there is none.
  std::string_view operator[](std::size_t index) const {
    if (index >= size_) [[unlikely]]
      throw_missing_argument(index);
    return args()[index];
  }

  /// The total length of all arguments.
  std::size_t total_bytes() const {
    return empty() ? 0
                   : static_cast<std::size_t>(args().back().data() + args().back().size() -
                                              args().front().data());
  }

  bool operator==(const command& other) const {
    return std::equal(args().begin(), args().end(), other.args().begin(), other.args().end());
  }

 private:
  template <class Strings>
  void assign(const Strings& args) {
    size_ = args.size();
    std::size_t bytes = 0;
    for (const std::string_view arg : args)
      bytes += arg.size();
    auto cells = std::make_shared_for_overwrite<cell[]>(size_ + (bytes + sizeof(cell) - 1) / sizeof(cell));
    auto* view = reinterpret_cast<std::string_view*>(cells.get());
    auto* text = reinterpret_cast<char*>(cells.get() + size_);
    for (const std::string_view arg : args) {
      new (view++) std::string_view(text, arg.size());
      text = std::copy(arg.begin(), arg.end(), text);
    }
    cells_ = std::move(cells);
  }
  [[noreturn]] void throw_missing_argument(std::size_t index) const;

  /// Storage for one `string_view`, or for the same number of argument bytes.
  struct alignas(std::string_view) cell {
    char bytes[sizeof(std::string_view)];
  };

  std::shared_ptr<const cell[]> cells_; ///< one view per argument, followed by the bytes
  std::size_t size_ = 0;
};

/// Joins the arguments with spaces, quoting and escaping them where necessary. A typed command is shown with
/// the names of its fields.
std::string to_string(const command& cmd);

} // namespace troupe
