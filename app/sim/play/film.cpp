#include "app/sim/play/film.hpp"

#include "app/sim/play/embedded.hpp"
#include "testkit/cluster/drills/session.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <span>

namespace troupe::sim {

namespace {

namespace drills = testkit::drills;

/// The page lists this many of the events before a frame (app/web/src/play/events.ts).
constexpr std::size_t max_shown_events = 300;
constexpr std::size_t max_recorded_moments = 2'000;

class camera {
 public:
  camera(const std::string& name, std::optional<std::size_t> first, std::size_t limit)
      : first_(first), limit_(limit),
        played_(name, {.narrator = [this](const drills::narration& event) { events_.push_back(event); },
                       .on_moment = std::bind_front(&camera::on_moment, this),
                       .max_steps = max_played_steps}) {}

  std::string film(const std::string& text) {
    run_whole(played_, text);
    played_.start();
    if (!first_)
      shoot(last_);
    std::string json;
    json::json_writer out(json);
    out.object([&] {
      out.member("text", played_.text());
      out.member("previous_text", played_.previous_text());
      out.member("saved_text", played_.saved_text());
      out.member("lines", lines_);
      out.member("first", first_.value_or(lines_.size() - 1));
      write_events(out);
    });
    json.pop_back(); // the frames are JSON already
    return fmt::format(R"({},"frames":[{}]}})", json, fmt::join(frames_, ","));
  }
  std::size_t moments() const { return lines_.size(); }

 private:
  void on_moment(const drills::moment& reached) {
    if (first_ && lines_.size() >= *first_ && frames_.size() < limit_)
      shoot(reached);
    lines_.push_back(reached.line);
    last_ = reached;
  }

  void shoot(const drills::moment& reached) {
    if (frames_.empty())
      first_event_ = events_.size() - std::min(events_.size(), max_shown_events);
    end_event_ = events_.size();
    if (reached.is_end)
      violations_ = played_.violations();
    json::json_writer out(frames_.emplace_back());
    out.object([&] {
      played_.write_state(out);
      out.member("is_end", reached.is_end);
      out.member("shortened_statement", reached.shortened_statement);
      out.member("event_count", events_.size());
      out.member("violations", violations_);
    });
  }

  void write_events(json::json_writer& out) const {
    out.member("first_event", first_event_);
    out.member("events", std::span(events_).subspan(first_event_, end_event_ - first_event_),
               [&](const auto& event) {
                 out.member("time", event.time);
                 out.member("text", printable(event.text, 300) +
                                        (event.reason.empty() ? "" : ": " + event.reason + '.'));
                 if (event.is_routine)
                   out.member("is_routine", true);
                 if (!event.difference.empty())
                   out.member("difference", event.difference);
               });
  }

  std::optional<std::size_t> first_;
  std::size_t limit_;
  std::vector<std::size_t> lines_; ///< of each moment
  drills::moment last_;
  std::vector<std::string> frames_;
  std::vector<std::string> violations_;
  std::vector<drills::narration> events_;
  std::size_t first_event_ = 0; ///< the frames need the events from here
  std::size_t end_event_ = 0;
  drills::session played_; ///< last, because its hooks use the other members
};

std::string whole_film(const std::string& name, const std::string& text) {
  camera recorder(name, 0, max_recorded_moments);
  auto film = recorder.film(text);
  if (recorder.moments() > max_recorded_moments)
    throw drills::parse_error(fmt::format("{}: the drill has {} moments, and a recording takes at most {}",
                                          name, recorder.moments(), max_recorded_moments));
  return film;
}

std::string page_with(const std::vector<std::string>& films) {
  constexpr std::string_view slot = R"(<script id="recording" type="application/json">)";
  std::string json;
  for (const char byte : fmt::format("[{}]", fmt::join(films, ",")))
    json +=
        byte == '<' ? std::string_view("\\u003c") : std::string_view(&byte, 1); // or it could end the script
  std::string page(playground_page());
  return page.insert(page.find(slot) + slot.size(), json);
}

} // namespace

void run_whole(drills::session& played, const std::string& text) {
  if (const auto failure = played.add(text))
    drills::throw_error({played.drill().file_name, failure->line},
                        fmt::format("{}. Expected: {}; actual: {}", printable(failure->statement),
                                    printable(failure->expected, 200), printable(failure->actual, 200)));
}

std::string film_of(const std::string& name, const std::string& text, std::optional<std::size_t> first,
                    std::size_t limit) {
  return camera(name, first, limit).film(text);
}

std::string recording_of_lessons() {
  constexpr std::string_view separator = "---\n";
  std::vector<std::string> films;
  for (auto rest = lesson_texts(); !rest.empty();) {
    const auto lesson = rest.substr(0, rest.find(separator));
    films.push_back(whole_film("lesson", std::string(lesson)));
    rest.remove_prefix(lesson.size() + separator.size());
  }
  return page_with(films);
}

std::string recording_of(const std::string& name, const std::string& text) {
  return page_with({whole_film(name, text)});
}

} // namespace troupe::sim
