// A diagnosis as index.html. Nearly every text has words of the replica, so all text is escaped by default.

#include "app/sim/diagnosis/report.hpp"
#include "app/sim/reports/summary.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::sim {

namespace {

/// Markup that is safe to show.
struct html {
  html& operator+=(const html& more) {
    markup += more.markup;
    return *this;
  }

  std::string markup;
};

const std::string& escaped(const html& part) { return part.markup; }

template <class Text>
std::string escaped(const Text& text) {
  std::string markup;
  for (const char letter : fmt::format("{}", text))
    markup += std::string_view("&<>\"'").find(letter) == std::string_view::npos
                  ? std::string(1, letter)
                  : fmt::format("&#{};", int{letter});
  return markup;
}

/// Fills in a template. Each argument is escaped, unless it is `html`.
template <class... Parts>
html render(std::string_view pattern, const Parts&... parts) {
  return {fmt::format(fmt::runtime(pattern), escaped(parts)...)};
}

/// Shows the words between backticks as code.
html prose(std::string_view text) {
  html result;
  for (;;) {
    const auto open = text.find('`');
    const auto close = open == text.npos ? open : text.find('`', open + 1);
    if (close == text.npos)
      return result += render("{}", text);
    result += render("{}<code>{}</code>", text.substr(0, open), text.substr(open + 1, close - open - 1));
    text.remove_prefix(close + 1);
  }
}

html render_paragraphs(const std::vector<std::string>& texts) {
  html result;
  for (const auto& text : texts)
    result += render("<p>{}</p>\n", prose(text));
  return result;
}

html render_lines(const std::string& lines) {
  return lines.empty() ? html() : render("<pre>{}</pre>\n", lines);
}

html render_folded(std::string_view title, const std::string& lines) {
  return lines.empty()
             ? html()
             : render("<details><summary>{}</summary><pre>{}</pre></details>\n", title, prose(lines));
}

html render_timeline_link(const diagnosis_report::run& run, std::string_view view) {
  return run.page.path.empty()
             ? html()
             : render(R"(<p><a class="timeline" href="{}{}">See it on the timeline of {}</a></p>)",
                      std::filesystem::path(run.page.path).filename().string(), view, run.plan->name);
}

// ---- source

/// The executed lines with their surroundings. The branches that did not run are often the point.
std::set<std::size_t> lines_to_show(const std::set<std::size_t>& executed,
                                    const std::vector<std::string>& source) {
  constexpr std::size_t max_context = 12;
  const auto is_definition = [&](std::size_t number) {
    const auto& line = source[number - 1];
    return line.find("def ") != line.npos && line.find("def ") == line.find_first_not_of(' ');
  };
  std::set<std::size_t> shown;
  for (const auto line : executed) {
    if (line > source.size())
      continue;
    for (auto above = line;
         above > 0 && line - above <= max_context && (above == line || !is_definition(above + 1)); --above)
      shown.insert(above);
    for (auto below = line + 1;
         below <= source.size() && below - line <= max_context && !is_definition(below); ++below)
      shown.insert(below);
  }
  return shown;
}

/// @param begin  the line to begin reading at, which gets the id `anchor`; 0 for none
html render_source(const std::string& path, const std::set<std::size_t>& executed, std::size_t begin,
                   std::string_view anchor) {
  const auto source = read_source(path);
  auto lines = render("<b>{}</b>", short_path(path));
  for (std::size_t previous = 0; const auto number : lines_to_show(executed, source)) {
    if (std::exchange(previous, number) + 1 < number)
      lines += render("<span>    &#8942;</span>");
    const auto text =
        fmt::format("{:>5} {} {}", number, executed.contains(number) ? '|' : ' ', source[number - 1]);
    lines += number == begin
                 ? render(R"(<mark class="begin" id="{}">{}</mark>)", anchor, text)
                 : render(executed.contains(number) ? "<mark>{}</mark>" : "<span>{}</span>", text);
  }
  return source.empty() ? html() : render("<pre class=\"source\">{}</pre>\n", lines);
}

html render_code(const illustrated_finding& item, std::string_view anchor) {
  const auto* first = line_to_read(item);
  html result;
  for (const auto& turn : item.code) {
    std::map<std::string, std::set<std::size_t>> executed;
    bool has_first = false;
    for (const auto& line : turn.lines) {
      executed[line.path].insert(line.number);
      has_first |= &line == first;
    }
    html files;
    for (const auto& [path, numbers] : executed)
      files += render_source(path, numbers, has_first && first->path == path ? first->number : 0, anchor);
    result += render("<details{}><summary>The marked lines ran at {}</summary>{}</details>\n",
                     has_first ? " open" : "", caption_of(turn.cited), files);
  }
  return result;
}

// ---- sections

html render_place(const diagnosis_report::entry& item, std::size_t number) {
  return line_to_read(item.example) ? render(R"(<a href="#line-{}">{}</a>)", number, place_of(item.example))
                                    : render("{}", place_of(item.example));
}

html render_overview(const diagnosis_report& report) {
  html rows;
  for (std::size_t number = 0; const auto& item : report.findings) {
    ++number;
    rows +=
        render(R"(<tr><td><a href="#finding-{0}">{0}. {1}</a><td class="{2}">{3}<td>{4}<td>{5})"
               "\n",
               number, item.rule().name, item.rank() <= diagnosis_report::group::violation ? "bad" : "warn",
               !item.fails.empty() ? (item.fails == item.likely_fails ? "likely fails " : "fails ") +
                                         app::pluralize(item.fails.size(), "scenario")
               : is_violation(item.rule().id) ? "violation"
                                              : "advice",
               render_place(item, number), prose(item.example.finding.remedy));
  }
  return rows.markup.empty()
             ? rows
             : render("<h2>Findings</h2>\n<table id=\"findings\"><tr><th>rule<th>effect<th>begin at<th>what "
                      "to do\n{}</table>\n",
                      rows);
}

html render_scenario(const diagnosis_report& report, const diagnosis_report::run& run) {
  const auto& [name, result] = std::tie(run.plan->name, run.result);
  const std::array figures{std::to_string(result.stats.total_msgs), std::to_string(result.stats.failures()),
                           std::to_string(result.stats.duplicates),
                           result.latency.median ? fmt::format("{:.2f} ms", *result.latency.median * 1000)
                                                 : "-"};
  auto row = render("<tr><td>{} <small>{}</small>", name, result.stats.is_partial ? "partial" : "");
  for (std::size_t metric = 0; metric < figures.size(); ++metric)
    row += result.verdict.tiers && result.verdict.passed()
               ? render(R"(<td class="{}">{} <small>tier {}</small>)",
                        result.verdict.tiers->at(metric) > 1 ? "warn" : "", figures.at(metric),
                        result.verdict.tiers->at(metric))
               : render("<td>{}", figures.at(metric));
  row += render(result.is_undecided()     ? "<td>cut short"
                : result.verdict.passed() ? R"(<td class="good">passed)"
                                          : R"(<td><span class="bad">failed:</span>)");
  for (std::size_t i = 0; i < report.findings.size(); ++i)
    if (std::ranges::count(report.findings[i].fails, name) > 0)
      row += render(R"( {2}<a href="#finding-{0}">{0}. {1}</a>)", i + 1, report.findings[i].rule().name,
                    result.analysis.proven_cause() ? "" : "likely ");
  if (const auto* cause = run.likely_cause())
    row += render("<br><small>{}</small>", prose(cause->symptom.summary));
  return row += run.fails_without_finding()
                    ? render(R"( <a href="#run-{}">{}</a>)", name,
                             result.analysis.is_invalid_message ? "an invalid message" : "what happened")
                    : html();
}

html render_lost_tiers(const diagnosis_report& report) {
  html items;
  for (const auto& [example, scenarios] : report.find_lost_tiers())
    items +=
        render("<li>Tiers for {} in {}{}: {} <b>{}</b>\n", example.metric,
               fmt::format("{}", fmt::join(scenarios, ", ")), scenarios.size() > 1 ? ". In the first" : "",
               prose(example.reason), prose(example.remedy));
  return items.markup.empty() ? items : render("<ul id=\"lost-tiers\">{}</ul>\n", items);
}

html render_scenarios(const diagnosis_report& report) {
  html rows;
  for (const auto& [plan, run] : report.runs)
    if (plan->is_course())
      rows += render_scenario(report, run);
  return rows.markup.empty()
             ? rows
             : render("<h2>The course's scenarios</h2>\n<table "
                      "id=\"scenarios\"><tr><th>scenario<th>messages<th>failures<th>duplicates<th>median "
                      "latency<th>result\n{}</table>\n{}{}",
                      rows, render_lost_tiers(report),
                      render_folded("Tiers 0 and 1 earn full credit. What makes up the others?",
                                    format_grades(report.course_results())));
}

/// The runs that the outcome counts as failed, besides the scenarios.
html render_other_failures(const diagnosis_report& report) {
  html rows;
  for (const auto& [plan, run] : report.runs) {
    if (plan->is_course() || run.result.verdict.passed())
      continue;
    rows += render("<tr><td>{}<td>{}<br>", plan->name, prose(to_string(*run.result.stats.first_failure)));
    for (std::size_t i = 0; i < report.findings.size(); ++i)
      if (std::ranges::contains(report.findings[i].runs, plan->name))
        rows += render(R"(<a href="#finding-{0}">{0}. {1}</a> )", i + 1, report.findings[i].rule().name);
    rows +=
        render(run.fails_without_finding() ? "<a href=\"#run-{}\">what happened</a>\n" : "\n", plan->name);
  }
  return rows.markup.empty()
             ? rows
             : render("<h2>Other runs that failed</h2>\n<table id=\"other-runs\"><tr><th>run<th>its failure, "
                      "and the findings in it\n{}</table>\n",
                      rows);
}

html render_finding(const diagnosis_report& report, const diagnosis_report::entry& item, std::size_t number) {
  const auto& found = item.example.finding;
  const auto& run = report.runs.at(item.shown_in);
  html messages;
  for (const auto& cited : found.evidence)
    messages += render("<tr><td>{} s<td>{} {}<br><code>{}</code>\n",
                       fmt::format("{:.6f}", in_seconds(cited.at.since_start)), to_string(cited.subject()),
                       prose(cited.remark), cited.content);
  auto body = render("<h3>{}. {} <small>{}</small></h3>\n<p>{}</p>\n<p><b>{}</b> {}</p>\n<table "
                     "class=\"evidence\">{}</table>\n",
                     number, title_of(found.broken), render_place(item, number), prose(found.summary),
                     prose(found.remedy), prose(item.rule().demand), messages);
  body += render_lines(fmt::format("{}", fmt::join(found.output, "\n")));
  body += render_timeline_link(run, item.view);
  body += render("<p class=\"note\">{}</p>\n", prose(describe_reach(report, item)));
  body += render_folded("Replay it", report.replay_of(*item.shown_in) + '\n' + list_steps(run));
  body += render_code(item.example, fmt::format("line-{}", number));
  return render("<article id=\"finding-{}\">{}</article>\n", number, body);
}

/// The failed runs that no finding is blamed for, either with or without an invalid message.
html render_stories(const diagnosis_report& report, bool is_invalid_message) {
  html result;
  for (const auto& [plan, run] : report.runs)
    if (run.fails_without_finding() && run.result.analysis.is_invalid_message == is_invalid_message)
      result += render("<article id=\"run-{}\"><p>{}</p>{}{}{}</article>\n", plan->name,
                       prose(describe_failure(run)),
                       run.page.story.empty() ? html() : render("<pre>{}</pre>", prose(run.page.story)),
                       render_timeline_link(run, ""),
                       render_folded("Replay it", report.replay_of(*plan) + '\n' + list_steps(run)));
  return result.markup.empty()
             ? result
             : render("<h2>{}</h2>\n{}",
                      is_invalid_message ? invalid_message_title : "Failures that no rule explains", result);
}

} // namespace

std::string format_page(const diagnosis_report& report) {
  auto body = render("<h1>Diagnosis of {}</h1>\n<p>{} <small>Seed {}.</small></p>\n{}{}{}{}", report.replica,
                     describe_outcome(report), report.seed, render_lines(report.start_failure),
                     render_paragraphs(describe_milestones(report)), render_overview(report),
                     render_scenarios(report));
  body += render_other_failures(report);
  for (std::size_t i = 0; i < report.findings.size(); ++i) {
    if (const auto rank = report.findings[i].rank(); i == 0 || rank != report.findings[i - 1].rank())
      body += render("<h2>{}</h2>\n", to_string(rank));
    body += render_finding(report, report.findings[i], i + 1);
  }
  if (!report.runs.empty())
    body += render("{}{}<h2>What was checked</h2>\n{}{}", render_stories(report, true),
                   render_stories(report, false), render_paragraphs(describe_coverage(report, true)),
                   render_lines(list_protocol(report)));
  return render(R"(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Diagnosis of {}</title>
<style>{}</style>
{}</html>
)",
                report.replica, html{std::string(diagnosis_style())}, body)
      .markup;
}

} // namespace troupe::sim
