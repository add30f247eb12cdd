#include "actors/node/applier/backup.hpp"

#include "actors/node/applier/state_calls.hpp"
#include "actors/node/problems.hpp"
#include "protocol/encoding.hpp"
#include "protocol/quote.hpp"
#include "protocol/snapshot_format.hpp"

namespace troupe::actors {

namespace {

constexpr std::string_view backup_signature = "troupe-node-backup ";
constexpr std::string_view backup_format = "2\n", format_without_version = "1\n";
constexpr std::size_t part_bytes = default_snapshot_chunk_bytes;
/// A view is lost when the leader sends a snapshot, or when the state machine gives it up.
constexpr int max_backup_attempts = 3;

std::string checksum_bytes(const stable_hasher& hasher) {
  std::string bytes;
  encoding::write(bytes, hasher.value());
  return bytes;
}

/// Returns the size of the file without its checksum, or nullopt if that does not match.
std::optional<std::uint64_t> verify_checksum(const disk::file& file) {
  constexpr std::size_t trailer_bytes = sizeof(std::uint64_t);
  stable_hasher hasher;
  for (std::uint64_t offset = 0;; offset += part_bytes) {
    const auto part = file.read(offset, part_bytes + trailer_bytes);
    const auto content_bytes = part.size() - std::min(part.size(), trailer_bytes);
    hasher.add_chunk(std::string_view(part).substr(0, content_bytes));
    if (content_bytes < part_bytes)
      return part.substr(content_bytes) == checksum_bytes(hasher) ? std::optional(offset + content_bytes)
                                                                  : std::nullopt;
  }
}

/// Loads the rest of a backup of `size` bytes.
/// @param first  what follows the header in the first part
std::expected<void, std::string> load_parts(state_machine& state, const state_machine_factory& make_state,
                                            std::string_view first, std::uint64_t size,
                                            const auto& read_part) {
  const auto reader = call_state("make_state or make_snapshot_reader",
                                 [&] { return state.make_snapshot_reader_with(make_state); });
  const auto parse = [&](std::string_view part, std::uint64_t offset) {
    return call_state("load", [&] { return reader->read(part, offset + part_bytes >= size); });
  };
  auto error = parse(first, 0);
  for (std::uint64_t offset = part_bytes; offset < size && !error; offset += part_bytes)
    error = parse(read_part(offset), offset);
  if (error)
    return std::unexpected(std::move(*error));
  call_state("load_snapshot", [&] { state.load_snapshot(*reader); });
  return {};
}

} // namespace

std::string backup_producer::take_view(const node_state& state, const replicated_state& progress) {
  if (attempts_++ > 0)
    sink_->restart();
  view_ = state.take_inner_snapshot();
  index_ = progress.applied();
  hasher_ = {};
  auto header = std::string(backup_signature).append(backup_format);
  write_text(header, application_);
  write_number(header, progress.applied_term().value);
  write_number(header, index_.value);
  write_number(header, static_cast<std::uint64_t>(progress.applied_time().ms));
  write_number(header, state.version());
  return header;
}

bool backup_producer::advance(const node_state& state, const replicated_state& progress) {
  if (has_failed())
    return false;
  if (!sink_->has_room())
    return true;
  if (view_ && saving_state(progress.applied(), [&] { return view_->is_abandoned(); }))
    drop_view();
  if (!view_ && attempts_ == max_backup_attempts) {
    sink_->fail("the state has changed too much while it was saved. Try another node, or a quieter time");
    return false;
  }
  std::string part;
  bool is_last = false;
  if (auto saved = try_call(fmt::format("cannot save the state at index {}: ", progress.applied().value),
                            [&] {
                              if (!view_)
                                part = take_view(state, progress);
                              is_last = view_->write_chunk(part, part_bytes);
                            });
      !saved) {
    sink_->fail(std::move(saved.error()));
    return false;
  }
  hasher_.add_chunk(part);
  sink_->write(is_last ? part + checksum_bytes(hasher_) : std::move(part));
  if (is_last)
    sink_->complete(index_);
  return !is_last;
}

loaded_state read_backup(const disk::file& file, const std::string& path, std::string_view application,
                         const state_machine_factory& make_state) {
  const auto expect = [&](bool condition, std::string_view problem) {
    if (!condition)
      throw disk::disk_error(fmt::format("{}: {}", path, problem));
  };
  expect(file.read(0, backup_signature.size()) == backup_signature, "is not the backup of a node");
  const auto size = verify_checksum(file);
  expect(size.has_value(), "is truncated or damaged");
  const auto read_part = [&](std::uint64_t offset) {
    return file.read(offset, std::min<std::uint64_t>(part_bytes, *size - offset));
  };

  snapshot_parser header;
  header.feed(read_part(0), true);
  header.expect(backup_signature);
  const bool has_version = header.accept(backup_format);
  expect(has_version || header.accept(format_without_version), "was written by a later version of Troupe");
  const std::string owner(header.text());
  loaded_state loaded{nullptr,
                      header.number(),
                      header.number(),
                      {static_cast<std::int64_t>(header.number(max_wall_time.ms))}};
  loaded.version = has_version ? static_cast<std::uint32_t>(header.number(UINT32_MAX)) : 1;
  expect(!header.stopped() && loaded.version > 0, "has an invalid header");
  expect(owner == application,
         fmt::format("belongs to the application {}, not {}", printable(owner), application));

  const auto explain = [&](std::string_view reason) {
    return fmt::format("{}: the state machine cannot load it: {}. It needs {}, to load the state at index {}",
                       path, reason,
                       loaded.version > 1 && !(loaded.state && loaded.state->as_typed())
                           ? fmt::format("a program of version {} or later", loaded.version)
                           : "the program that has written it",
                       loaded.index);
  };
  loaded.state = make_state();
  const auto parsed = explaining(
      explain, [&] { return load_parts(*loaded.state, make_state, header.take_rest(), *size, read_part); });
  if (!parsed)
    throw disk::disk_error(explain(parsed.error()));
  return loaded;
}

} // namespace troupe::actors
