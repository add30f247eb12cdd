#pragma once
// Runs a drill, and describes its moments for the playground's page.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace troupe::testkit::drills {
class session;
} // namespace troupe::testkit::drills

namespace troupe::sim {

/// Of all Raft cores. Five idle replicas take that many in about twenty minutes.
inline constexpr std::uint64_t max_played_steps = 30'000;

/// Runs the text. Throws parse_error, also if a statement fails.
void run_whole(testkit::drills::session& played, const std::string& text);

/// Returns a `Film` (app/web/src/play/frame.ts) as JSON. Throws like `run_whole`.
/// @param name   of the drill, for errors
/// @param first  the first moment that gets a frame, from 0; nullopt: only the last one does
/// @param limit  on the number of frames
std::string film_of(const std::string& name, const std::string& text, std::optional<std::size_t> first,
                    std::size_t limit);

/// Returns a page that plays the lessons, or else this one drill, without the program. Throws like
/// `run_whole`, also if the drill is too long.
std::string recording_of_lessons();
std::string recording_of(const std::string& name, const std::string& text);

} // namespace troupe::sim
