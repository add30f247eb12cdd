#include "app/sim/play/line_editor.hpp"

#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <cstdio>

namespace troupe::sim {

namespace {

constexpr int control(char letter) { return letter - '@'; }
constexpr int escape = 0x1B;
constexpr int backspace = 0x7F;
constexpr std::size_t max_line_bytes = 4'096; // like a terminal's own editor

/// While it exists, the terminal passes on each key at once, without an echo. Ctrl-C is a key too.
class raw_terminal {
 public:
  raw_terminal() {
    ::tcgetattr(STDIN_FILENO, &saved_);
    auto raw = saved_;
    raw.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VINTR] = _POSIX_VDISABLE;
    ::tcsetattr(STDIN_FILENO, TCSANOW, &raw);
  }
  ~raw_terminal() { ::tcsetattr(STDIN_FILENO, TCSANOW, &saved_); }
  raw_terminal(const raw_terminal&) = delete;
  raw_terminal& operator=(const raw_terminal&) = delete;

 private:
  termios saved_{};
};

/// Reads the rest of an escape sequence. Returns its last byte, which is A for Up and B for Down.
int read_escape_sequence() {
  if (const int kind = std::getchar(); kind != '[' && kind != 'O')
    return 0;
  int byte = std::getchar();
  while (byte != EOF && byte < '@')
    byte = std::getchar();
  return byte;
}

void erase_character(std::string& line) {
  while (!line.empty() && (static_cast<unsigned char>(line.back()) & 0xC0U) == 0x80U)
    line.pop_back();
  if (!line.empty())
    line.pop_back();
}

} // namespace

std::string line_editor::read(std::string_view prompt) {
  const raw_terminal terminal;
  std::string line;
  auto recalled = history_.size();
  fmt::print("{}", prompt);
  for (int key = 0; std::fflush(stdout), (key = std::getchar()) != '\n';) {
    if (key == EOF || (key == control('D') && line.empty())) {
      fmt::print("\n");
      return "";
    }
    if (key >= ' ' && key != backspace && line.size() < max_line_bytes) {
      line += static_cast<char>(std::putchar(key));
      continue;
    }
    if (key == backspace || key == control('H'))
      erase_character(line);
    if (key == control('C'))
      fmt::print("\n(\"quit\" or Ctrl-D ends the drill)\n");
    if (key == control('C') || key == control('U'))
      line.clear();
    const int arrow = key == escape ? read_escape_sequence() : 0;
    if (arrow == 'A' && recalled > 0)
      line = history_[--recalled];
    else if (arrow == 'B' && recalled < history_.size())
      line = ++recalled < history_.size() ? history_[recalled] : "";
    fmt::print("\r\x1B[K{}{}", prompt, line);
  }
  fmt::print("\n");
  if (!line.empty())
    history_.push_back(line);
  return line + '\n';
}

} // namespace troupe::sim
