#pragma once
// Shows a broken rule with its evidence: in a terminal, on a page, and in JSON.

#include "actors/json/writer.hpp"
#include "app/sim/runs/executed_lines.hpp"

namespace troupe::sim {

struct illustrated_finding {
  diagnosis::finding finding;
  std::vector<executed_turn> code; ///< may be empty
};

/// `double-vote (Raft paper, 5.2)`.
std::string title_of(diagnosis::rule broken);

/// The summary, the evidence, the rule and the most telling source lines, indented by two spaces.
std::string format_finding(const illustrated_finding& item);
/// What the exhibit's subject does and when, without the message.
std::string caption_of(const diagnosis::exhibit& item);
/// All source lines of the turns.
std::string format_whole_turns(const std::vector<executed_turn>& turns);

/// Writes the members of a finding's object.
void write_finding(json::json_writer& out, const diagnosis::finding& found);

/// Breaks a text into lines for a terminal. Each begins with `indent` spaces, and ends with a newline.
std::string paragraph(std::string_view text, std::size_t indent);

} // namespace troupe::sim
