#include "app/sim/play/playground.hpp"

#include "app/command_line.hpp"
#include "app/sim/commands/drill_command.hpp"
#include "app/sim/play/embedded.hpp"
#include "app/sim/play/local_server.hpp"
#include "app/web/report/page.hpp"
#include "testkit/cluster/drills/session.hpp"

#include <fmt/format.h>

#include <deque>
#include <sstream>

namespace troupe::sim {

namespace {

namespace drills = testkit::drills;

/// Of all Raft cores. Five idle replicas take that many in about twenty minutes.
constexpr std::uint64_t max_played_steps = 30'000;
constexpr std::size_t max_shown_events = 50;
constexpr auto page_drill_name = "drill";

struct play_arguments {
  std::string file;
  std::string address = "127.0.0.1";
  std::uint16_t port = 3700;
};

/// Throws parse_error, also if a statement fails.
void run_whole(drills::session& played, const std::string& text) {
  if (const auto failure = played.add(text))
    drills::throw_error({page_drill_name, failure->line},
                        fmt::format("{}. Expected: {}; actual: {}", printable(failure->statement),
                                    printable(failure->expected, 200), printable(failure->actual, 200)));
}

std::string frame_of(const std::string& text) {
  std::deque<std::string> events;
  const auto narrate = [&](const std::string& event) {
    events.push_front(printable(event, 200));
    events.resize(std::min(events.size(), max_shown_events));
  };
  drills::session played(page_drill_name, {.narrator = narrate, .max_steps = max_played_steps});
  run_whole(played, text);
  std::string frame;
  json::json_writer out(frame);
  out.object([&] {
    played.write_state(out);
    out.member("events", events);
    out.member("violations", played.violations());
    out.member("text", played.text());
    out.member("previous_text", played.previous_text());
    out.member("saved_text", played.saved_text());
  });
  return frame;
}

std::string timeline_of(const std::string& text) {
  const auto trace = trace_drill(drills::parse(text, page_drill_name), "", [&](trace::recorder& recorder) {
    drills::session played(page_drill_name, {.recorder = &recorder, .max_steps = max_played_steps});
    run_whole(played, text);
    played.violations(); // records those that only the final checks find
  });
  std::vector<trace::recording> files;
  files.push_back(trace::read(trace));
  std::ostringstream page;
  web::write(trace::timeline(std::move(files)), page);
  return page.str();
}

http_response answer_page(const std::string& first_drill, const std::string& route,
                          const std::string& body) try {
  if (route == "GET /")
    return {200, std::string(playground_page()), "text/html"};
  if (route == "GET /drill")
    return {200, first_drill};
  if (route == "GET /lessons")
    return {200, std::string(lesson_texts())};
  if (route == "POST /frame")
    return {200, frame_of(body), "application/json"};
  if (route == "POST /timeline")
    return {200, timeline_of(body), "text/html"};
  return {404, "There is no such page.\n"};
} catch (const drills::parse_error& error) {
  return {422, error.what()};
}

void serve_playground(const play_arguments& arguments) {
  const auto text = arguments.file.empty() ? "" : drills::read_file(arguments.file);
  if (text.size() > local_server::max_body_bytes)
    throw app::usage_error(
        fmt::format("{}: the page takes at most {} bytes", arguments.file, local_server::max_body_bytes));
  if (!arguments.file.empty())
    drills::parse(text, arguments.file);
  local_server server(arguments.address, arguments.port);
  fmt::print("The playground is at {}\nPress Ctrl-C to stop it.\n", server.url());
  std::fflush(stdout);
  server.serve(std::bind_front(answer_page, text));
}

} // namespace

void add_play_command(CLI::App& app) {
  const auto arguments = std::make_shared<play_arguments>();
  auto* command = app.add_subcommand("play", "Serves a page on which you drive a cluster by hand");
  command->footer("Example: troupe-sim play test/drills/figure-7.txt");
  command->add_option("drill", arguments->file, "The drill to open (default: five new replicas)");
  command->add_option("--port", arguments->port, "0 takes any free one")
      ->check(CLI::Range(0, 65'535))
      ->capture_default_str();
  command
      ->add_option("--bind", arguments->address, "The IPv4 address on which to listen. There is no password")
      ->capture_default_str();
  command->callback([arguments] { serve_playground(*arguments); });
}

} // namespace troupe::sim
