#include "app/sim/play/playground.hpp"

#include "app/command_line.hpp"
#include "app/print.hpp"
#include "app/sim/commands/drill_command.hpp"
#include "app/sim/play/embedded.hpp"
#include "app/sim/play/film.hpp"
#include "app/sim/play/local_server.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/web/report/page.hpp"
#include "testkit/cluster/drills/session.hpp"

#include <fmt/format.h>

#include <charconv>
#include <sstream>

namespace troupe::sim {

namespace {

namespace drills = testkit::drills;

constexpr std::size_t max_frames_per_request = 200;
constexpr auto page_drill_name = "drill";

struct play_arguments {
  std::string file;
  std::string export_path;
  std::string address = "127.0.0.1";
  std::uint16_t port = 3700;
};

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

/// Parses `POST /frames/FIRST`.
std::optional<std::size_t> first_frame_of(std::string_view route) {
  constexpr std::string_view prefix = "POST /frames/";
  std::size_t first = 0;
  const auto* const end = route.data() + route.size();
  if (!route.starts_with(prefix) ||
      std::from_chars(route.data() + prefix.size(), end, first) != std::from_chars_result{end, {}})
    return std::nullopt;
  return first;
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
    return {200, film_of(page_drill_name, body, std::nullopt, 1), "application/json"};
  if (const auto first = first_frame_of(route))
    return {200, film_of(page_drill_name, body, first, max_frames_per_request), "application/json"};
  if (route == "POST /timeline")
    return {200, timeline_of(body), "text/html"};
  return {404, "There is no such page.\n"};
} catch (const drills::parse_error& error) {
  return {422, error.what()};
}

void export_recording(const play_arguments& arguments) {
  reject_stdout(arguments.export_path, "recording");
  app::protect_inputs({arguments.file});
  app::write_file(arguments.export_path,
                  arguments.file.empty()
                      ? recording_of_lessons()
                      : recording_of(arguments.file, disk::read_file(arguments.file, drills::drill_file)));
  app::print("wrote {}\n", arguments.export_path);
}

void serve_playground(const play_arguments& arguments) {
  const auto text = arguments.file.empty() ? "" : disk::read_file(arguments.file, drills::drill_file);
  if (text.size() > local_server::max_body_bytes)
    throw app::usage_error(
        fmt::format("{}: the page takes at most {} bytes", arguments.file, local_server::max_body_bytes));
  if (!arguments.file.empty())
    drills::parse(text, arguments.file);
  local_server server(arguments.address, arguments.port);
  app::print("The playground is at {}\nPress Ctrl-C to stop it.\n", server.url());
  std::fflush(stdout);
  server.serve(std::bind_front(answer_page, text));
}

} // namespace

void add_play_command(CLI::App& app) {
  const auto arguments = std::make_shared<play_arguments>();
  auto* command = app::add_subcommand(app, "play", "Serves a page on which you drive a cluster by hand");
  command->footer("Example: troupe-sim play test/drills/figure-7.txt");
  command->add_option("drill", arguments->file, "The drill to open (default: five new replicas)");
  command->add_option("--port", arguments->port, "0 takes any free one")
      ->check(CLI::Range(0, 65'535))
      ->capture_default_str();
  command
      ->add_option("--bind", arguments->address, "The IPv4 address on which to listen. There is no password")
      ->capture_default_str();
  const auto* const exports =
      command
          ->add_option("--export", arguments->export_path,
                       "Write a page that plays the drill, or else all lessons, without this program")
          ->type_name("FILE")
          ->excludes("--port")
          ->excludes("--bind");
  command->callback(
      [arguments, exports] { *exports ? export_recording(*arguments) : serve_playground(*arguments); });
}

} // namespace troupe::sim
