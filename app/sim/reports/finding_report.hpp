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

/// The summary, the evidence, the rule and the source lines, indented by two spaces.
std::string format_finding(const illustrated_finding& item);
/// What the cited message's subject does and when, without the message.
std::string caption_of(const diagnosis::evidence_item& item);
/// A guess at the executed line that has most to do with the rule; null without code. For a crash, it is
/// exact.
const source_line* line_to_read(const illustrated_finding& item);
/// That line, or the place of a crash, as `file:line`; empty if there is neither.
std::string place_of(const illustrated_finding& item);
/// The printable path from the working directory, or only the name of a file outside it.
std::string short_path(const std::string& path);
/// All source lines of the turns.
std::string format_whole_turns(const std::vector<executed_turn>& turns);

/// Writes the members of a finding's object.
void write_finding(json::json_writer& out, const diagnosis::finding& found);

/// Breaks a text into lines for a terminal. Each begins with `indent` spaces, and ends with a newline.
std::string paragraph(std::string_view text, std::size_t indent);

} // namespace troupe::sim
