#include "testkit/cluster/drills/session.hpp"

#include "testkit/cluster/drills/runner.hpp"

#include <fmt/format.h>

namespace troupe::testkit::drills {

session::session(const std::string& file_name, run_options options)
    : options_(std::move(options)), parser_(file_name) {}
session::~session() = default;

runner& session::started() {
  if (!runner_) {
    parser_.check_setup();
    runner_ = std::make_unique<runner>(drill(), options_);
    runner_->report_first_moment();
  }
  return *runner_;
}

std::optional<failure> session::add(std::string_view lines) {
  const auto& statements = drill().statements;
  while (!lines.empty()) {
    const auto line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(line.size() + 1, lines.size()));
    const auto count = statements.size();
    if (count == 0) // the setup may still change
      runner_.reset();
    parser_.parse_line(line);
    if (statements.size() > count)
      if (auto error = started().run_statement(statements.back()))
        return error;
    text_.append(line) += '\n';
  }
  return std::nullopt;
}

std::string session::describe_state() { return started().describe_state(); }
void session::write_state(json::json_writer& out) { started().write_state(out); }

std::vector<std::string> session::violations() {
  auto found = started().violations();
  for (auto& violation : found)
    violation = renumber_ids(violation, drill().setup.replicas);
  return found;
}

std::string session::saved_text() {
  const auto ending = "\n# The final state.\n" + started().final_expectations();
  return (drill().title.empty() ? "# Played by hand.\n" : "") + text_ +
         (text_.ends_with(ending) ? "" : ending);
}

std::string session::previous_text() const {
  const auto& statements = drill().statements;
  const auto last = std::find_if(statements.rbegin(), statements.rend(),
                                 [](const auto& stmt) { return !stmt.text.starts_with("expect"); });
  if (last == statements.rend())
    return text_;
  std::size_t end = 0;
  for (std::size_t line = 1; line < last->line; ++line)
    end = text_.find('\n', end) + 1;
  const auto* const events = std::get_if<next_events>(&last->action);
  return text_.substr(0, end) +
         (events && events->count > 1 ? fmt::format("step {}\n", events->count - 1) : "");
}

} // namespace troupe::testkit::drills
