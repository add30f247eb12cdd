#include "app/sim/play/line_editor.hpp"

#include <clocale>
#include <iostream>

#ifdef TROUPE_HAS_LIBEDIT
#include <csignal>
#include <histedit.h>
#include <unistd.h>
#endif

namespace troupe::sim {

#ifdef TROUPE_HAS_LIBEDIT
class line_editor::session {
 public:
  session() {
    constexpr int history_lines = 1'000;
    ::history(history_.get(), &event_, H_SETSIZE, history_lines);
    ::el_set(editor_.get(), EL_HIST, ::history, history_.get());
    ::el_set(editor_.get(), EL_EDITOR, "emacs");
    ::el_set(
        editor_.get(), EL_PROMPT, +[](EditLine*) { return current_prompt; });
    ::el_set(editor_.get(), EL_BIND, "^I", "ed-insert", nullptr); // a pasted tab separates words
    // Ctrl-C and Ctrl-Z are keys, and no signals. EL_SIGNAL would also handle Ctrl-Z, but it passes each
    // signal on to the whole process group, so that `kill` would also end the script that has started us.
    ::el_set(editor_.get(), EL_SETTY, "-d", "-intr", "-susp", nullptr);
    ::el_set(editor_.get(), EL_ADDFN, "discard-line", "", discard_line);
    ::el_set(editor_.get(), EL_BIND, "^C", "discard-line", nullptr);
    ::el_set(editor_.get(), EL_ADDFN, "suspend", "", suspend);
    ::el_set(editor_.get(), EL_BIND, "^Z", "suspend", nullptr);
  }

  std::string read(const std::string& prompt) {
    current_prompt = prompt.c_str();
    ::el_set(editor_.get(), EL_PREP_TERM, 1); // otherwise, the prompt would appear before the keys work
    int size = 0;
    const char* const line = ::el_gets(editor_.get(), &size);
    if (line == nullptr)
      std::cout << '\n';
    else if (line[0] != '\n')
      ::history(history_.get(), &event_, H_ENTER, line);
    return line == nullptr ? "" : line;
  }

 private:
  static unsigned char discard_line(EditLine* editor, int /*key*/) {
    std::cout << "\n(\"quit\" or Ctrl-D ends the drill)\n";
    ::el_push(editor, "\x15"); // Ctrl-U
    return CC_REDISPLAY;
  }

  /// Stops the job as the terminal would, but in the shell's terminal mode.
  static unsigned char suspend(EditLine* editor, int /*key*/) {
    ::el_set(editor, EL_PREP_TERM, 0);
    ::kill(0, SIGTSTP); // returns after `fg`
    ::el_set(editor, EL_PREP_TERM, 1);
    return CC_REDISPLAY;
  }

  static inline const char* current_prompt = "";
  HistEvent event_{};
  std::unique_ptr<History, void (*)(History*)> history_{::history_init(), ::history_end};
  // Both descriptors are those of the input, so that editing also works if the output goes through `tee`.
  std::unique_ptr<EditLine, void (*)(EditLine*)> editor_{
      ::el_init_fd("troupe-sim", stdin, stdout, stderr, STDIN_FILENO, STDIN_FILENO, STDERR_FILENO), ::el_end};
};
#endif

std::string line_editor::read(const std::string& prompt) {
#ifdef TROUPE_HAS_LIBEDIT
  // A drill is UTF-8, and libedit drops the characters that the locale lacks.
  if (!session_ && std::setlocale(LC_CTYPE, "C.UTF-8") != nullptr)
    session_ = std::make_shared<session>();
  if (session_)
    return session_->read(prompt);
#endif
  std::cout << prompt << std::flush;
  std::string line;
  return std::getline(std::cin, line) ? line + '\n' : "";
}

} // namespace troupe::sim
