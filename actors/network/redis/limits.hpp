#pragma once
// Per-client limits that keep a malicious or faulty client from exhausting the server's memory.

#include <chrono>
#include <cstddef>

namespace troupe::redis {

inline constexpr std::size_t kibibyte = 1'024;
inline constexpr std::size_t mebibyte = 1'024 * kibibyte;

/// The total size of a command's arguments. Also limits a transaction, which is a single log entry.
inline constexpr std::size_t most_command_bytes = 16 * mebibyte;
inline constexpr std::size_t most_words = mebibyte;
/// The length of an inline command or a RESP header line.
inline constexpr std::size_t most_line_bytes = 64 * kibibyte;

/// The length of a node name or an error code. Both are stored indefinitely.
inline constexpr std::size_t most_name_bytes = 255;
/// Names per COMMAND INFO or COMMAND DOCS call. Each can add kilobytes to the reply.
inline constexpr std::size_t most_described_commands = 1'000;

/// Stricter limits before authentication, as in Redis.
inline constexpr std::size_t most_words_of_a_stranger = 10;
inline constexpr std::size_t most_word_bytes_of_a_stranger = 16 * kibibyte;

/// Backpressure: a client's input is paused while its pending commands reach either limit.
inline constexpr std::size_t most_waiting_commands = 10'000;
inline constexpr std::size_t most_waiting_bytes = 2 * most_command_bytes;

/// Backpressure: a client's input is paused while this much output is unsent.
inline constexpr std::size_t most_unread_bytes = mebibyte;
/// Backpressure: limits the total size of the outstanding replies, estimated from recent ones.
inline constexpr std::size_t most_expected_bytes = 4 * mebibyte;
/// The estimate before the first reply.
inline constexpr std::size_t first_expected_bytes = most_expected_bytes / 16;
/// A client is disconnected when its unsent output exceeds this size.
inline constexpr std::size_t most_unread_bytes_at_all = 256 * mebibyte;

/// The lower hard limit for Pub/Sub and MONITOR clients.
inline constexpr std::size_t most_unread_messages_bytes = 32 * mebibyte;

/// Buffers up to this capacity are kept for reuse.
inline constexpr std::size_t spare_buffer_bytes = 16 * kibibyte;

} // namespace troupe::redis
