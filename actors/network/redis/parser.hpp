#pragma once
// Finds the commands in what a client sends.

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::redis {

/// The words of a command, its name first. They stay where they are until the parser is used again.
using words = std::span<const std::string_view>;

/// Takes input in pieces that are cut anywhere. A command that lies in one piece is not copied.
///
///     p.add(bytes);
///     while (const auto command = p.next(true)) ...
///     if (!p.error().empty()) ...
///     p.keep_rest();
class parser {
 public:
  parser() = default;
  parser(const parser&) = delete;
  parser& operator=(const parser&) = delete;

  /// Precondition: `keep_rest` was called since the last time. The bytes must stay until it is called again.
  void add(std::string_view bytes);

  /// The next command; nothing if it is not complete, or after an error. It is never empty.
  /// @param is_known  whether the client may send long commands: it has said the password, or needs none
  std::optional<words> next(bool is_known);
  /// Makes `next` return the command that it returned last once more.
  void put_back();

  /// What is wrong with the input, as Redis says it; empty if nothing is. Nothing is read after an error.
  const std::string& error() const { return error_; }

  /// Copies what is left of the input: the bytes that were added are not needed any more.
  void keep_rest();
  /// How many bytes it has copied.
  std::size_t kept_bytes() const { return kept_.size() - start_in_kept(); }

 private:
  struct line {
    std::string_view text;
    std::size_t next; ///< where what follows it begins
  };

  bool begin_command(bool is_known);
  bool read_words(bool is_known);
  bool read_inline();
  bool split(std::string_view text);
  bool read_head(bool is_known);
  std::optional<line> read_line(char end, const char* too_long);
  bool fail(std::string text);
  std::size_t start_in_kept() const { return text_.data() == kept_.data() ? start() : 0; }
  std::size_t start() const { return missing_ > 0 ? begin_ : at_; }
  void keep_from(std::size_t at);
  void move_words(const char* from, const char* to);

  std::string kept_;
  std::string_view text_; ///< what is read: somebody else's memory, or `kept_`
  std::size_t begin_ = 0; ///< of the command that was read last, or is being read
  std::size_t at_ = 0;
  std::size_t searched_ = 0; ///< up to here no line ends

  std::vector<std::string_view> words_;
  std::string unquoted_;                  ///< the words of an inline command
  std::size_t missing_ = 0;               ///< words of the command that is being read
  std::optional<std::size_t> word_bytes_; ///< of the next word, once its head was read
  std::size_t command_bytes_ = 0;
  std::string error_;
};

} // namespace troupe::redis
