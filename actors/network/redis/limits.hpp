#pragma once
// How much one client may ask for at a time, so that a hostile or broken one can't take the server's memory.

#include <chrono>
#include <cstddef>

namespace troupe::redis {

inline constexpr std::size_t kibibyte = 1'024;
inline constexpr std::size_t mebibyte = 1'024 * kibibyte;

/// All words of a command together. A transaction is one entry of the log, so this holds for MULTI's queue,
/// too.
inline constexpr std::size_t most_command_bytes = 16 * mebibyte;
inline constexpr std::size_t most_words = mebibyte;
/// A line: an inline command, or the head of a word.
inline constexpr std::size_t most_line_bytes = 64 * kibibyte;

/// Of a server's name, and of the code that an error begins with. Both are kept for good.
inline constexpr std::size_t most_name_bytes = 255;
/// That COMMAND INFO and COMMAND DOCS are asked about: each may take kilobytes of the answer.
inline constexpr std::size_t most_described_commands = 1'000;

/// Of a client that has not said the password yet.
inline constexpr std::size_t most_words_of_a_stranger = 10;
inline constexpr std::size_t most_word_bytes_of_a_stranger = 16 * kibibyte;

/// Commands of one client that wait for their answers. While there are as many, no more is read from it.
inline constexpr std::size_t most_waiting_commands = 10'000;
inline constexpr std::size_t most_waiting_bytes = 2 * most_command_bytes;

/// While a client leaves so much unread, its next commands wait.
inline constexpr std::size_t most_unread_bytes = mebibyte;
/// So much may the answers to all commands that wait be expected to take: each as much as its latest ones
/// did.
inline constexpr std::size_t most_expected_bytes = 4 * mebibyte;
/// Of a client that was not answered yet.
inline constexpr std::size_t first_expected_bytes = most_expected_bytes / 16;
/// A client is cut off when its answers pile up beyond this: it asked for much at once and doesn't read.
inline constexpr std::size_t most_unread_bytes_at_all = 256 * mebibyte;

/// Of one that listens to channels, or to MONITOR, what nobody reads ends earlier.
inline constexpr std::size_t most_unread_messages_bytes = 32 * mebibyte;

/// Buffers keep so much memory for the next use.
inline constexpr std::size_t spare_buffer_bytes = 16 * kibibyte;

} // namespace troupe::redis
