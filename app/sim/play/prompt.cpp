#include "app/sim/play/prompt.hpp"

#include "app/print.hpp"
#include "app/sim/play/line_editor.hpp"
#include "app/sim/reports/output_files.hpp"
#include "protocol/quote.hpp"
#include "testkit/cluster/drills/session.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <iomanip>
#include <sstream>

namespace troupe::sim {

namespace {

namespace drills = testkit::drills;

constexpr std::string_view prompt_help = R"(Statements:
  start 3 replicas                    comes first; they are numbered from 1, and one may be called leader
  put x=1, get x                      asks the leader, and runs until it replies
  client A puts x=1 at 2              only sends a request
  crash leader, restart 1             likewise pause, resume, timeout and wipe
  cut 1 from 2 3, heal                partitions the network, and repairs it
  run 2 s, step, step 10              lets time pass, or runs the next events
  deliver all, drop message 7         handles messages in flight; likewise duplicate
  expect value x at leader: 1         checks the state
docs/drills.md has all statements. Commands:
  state                               shows the replicas, and the messages in flight
  list                                shows the drill so far
  undo                                takes back the last line
  save FILE                           writes the drill, with expectations of its final state
  help, quit                          Up and Down recall earlier lines
)";

class drill_prompt {
 public:
  explicit drill_prompt(bool verbose) {
    if (verbose)
      options_.logger = [this](const std::string& line) { events_ += line + '\n'; };
    else
      options_.narrator = [this](const drills::narration& event) {
        if (!event.is_detail)
          events_ += fmt::format("{:7.3f} s  {}\n", in_seconds(event.time), event.text);
      };
    replay();
  }

  std::optional<drills::parsed_drill> run() {
    if (is_terminal_)
      app::print("Begin with \"start 3 replicas\" and \"put x=1\", or type \"help\".\n");
    for (bool goes_on = true; goes_on;) {
      std::fflush(stdout);
      const auto line = is_terminal_ ? editor_.read("drill> ") : input_.read_line();
      goes_on = !line.empty() && (is_terminal_ ? try_line(line) : run_line(line));
    }
    if (is_terminal_)
      return has_started() ? std::optional(drills::parse(session_->saved_text(), "-")) : std::nullopt;
    return has_failed_ ? session_->drill() : drills::parse(session_->text(), "-");
  }

 private:
  bool has_started() const { return session_->drill().setup.replicas > 0; }

  /// Runs the accepted lines in a new session, without output.
  void replay() {
    session_.emplace("-", options_);
    for (const auto& line : lines_)
      session_->add(line);
    if (is_terminal_ && has_started())
      violations_ = session_->violations();
    events_.clear();
  }

  /// These two return false to end the input.
  bool try_line(const std::string& line) {
    try {
      return run_line(line);
    } catch (const std::runtime_error& error) {
      const std::string_view text = error.what();
      app::print("error: {}\n", app::lines{text.substr(text.starts_with("-:") ? text.find(' ') + 1 : 0)});
      replay();
      return true;
    }
  }

  bool run_line(const std::string& line) {
    std::istringstream words(line);
    std::string word;
    std::string operand;
    if (words >> word && word == "save")
      words >> std::quoted(operand);
    if (std::string rest; (word == "save" || word == "undo") && words >> rest && !rest.starts_with('#'))
      throw std::runtime_error(fmt::format("{}: unexpected {}", word, quote(rest)));
    const auto next_line = lines_.size() + 1;
    if (word == "quit" || word == "exit")
      return false;
    if (word == "help" || word == "?")
      app::print("{}", app::lines{prompt_help});
    else if (word == "state")
      app::print("{}", app::lines{session_->describe_state()});
    else if (word == "list")
      app::print("{}", app::lines{session_->text()});
    else if (word == "undo")
      undo();
    else if (word == "save")
      save(operand);
    else if (!word.empty() || !is_terminal_)
      run_statement(line);
    while (!is_terminal_ && lines_.size() < next_line) // so that an error has the number of its input line
      run_statement("\n");
    return !has_failed_;
  }

  void run_statement(const std::string& line) {
    const auto failure = session_->add(line);
    if (failure && is_terminal_)
      throw std::runtime_error(fmt::format("nothing has changed\n  expected: {}\n  actual:   {}",
                                           failure->expected, failure->actual));
    has_failed_ = failure.has_value();
    app::print("{}", app::lines{std::exchange(events_, {})});
    if (is_terminal_ && has_started())
      for (const auto before = std::exchange(violations_, session_->violations());
           const auto& found : violations_)
        if (std::ranges::count(before, found) == 0)
          app::print("violation: {}\n", found);
    lines_.push_back(line);
  }

  void undo() {
    while (!lines_.empty() && lines_.back() == "\n")
      lines_.pop_back();
    if (lines_.empty())
      throw std::runtime_error("there is nothing to undo");
    app::print("undone: {}", app::lines{lines_.back()});
    lines_.pop_back();
    replay();
  }

  void save(const std::string& path) {
    if (path.empty())
      throw std::runtime_error("save needs the name of a file");
    app::write_file(path, session_->saved_text());
    app::print("wrote {}\n", path);
  }

  const bool is_terminal_ = ::isatty(STDIN_FILENO) == 1;
  line_editor editor_;
  disk::input_file input_{"-", drills::drill_file}; ///< unless it is a terminal
  drills::run_options options_;
  std::vector<std::string> lines_;
  std::string events_;                  ///< of the current statement, which may still fail
  std::vector<std::string> violations_; ///< that have been printed
  bool has_failed_ = false;
  std::optional<drills::session> session_;
};

} // namespace

std::optional<drills::parsed_drill> run_standard_input(bool verbose) { return drill_prompt(verbose).run(); }

} // namespace troupe::sim
