// Divides a file into blocks of whole lines, which several threads parse.

#include "testkit/trace/reader.hpp"

#include "actors/system/parallel.hpp"
#include "testkit/trace/line_parser.hpp"

#include <deque>
#include <fmt/format.h>

#include <utility>

namespace troupe::trace {

namespace {

constexpr std::size_t block_bytes = std::size_t{1} << 20U;

class block_splitter {
 public:
  explicit block_splitter(const byte_source& source) : source_(source) {}

  bool is_at_end() const { return is_at_end_; }

  /// Only the last block can end within a line.
  std::string next() {
    auto block = std::exchange(rest_, {});
    for (;;) {
      const auto size = block.size();
      block.resize(size + block_bytes);
      const auto added = source_(std::span(block).subspan(size));
      block.resize(size + added);
      is_at_end_ = added < block_bytes;
      if (is_at_end_)
        return block;
      if (const auto newline = std::string_view(block).substr(size).rfind('\n'); newline != block.npos) {
        rest_ = block.substr(size + newline + 1);
        block.resize(size + newline + 1);
        return block;
      }
    }
  }

 private:
  const byte_source& source_;
  std::string rest_; ///< the beginning of the next line
  bool is_at_end_ = false;
};

/// Compares the number that a record states with that of the record before it. A file may begin with any.
class line_checker {
 public:
  /// @param position  the number of the record's line in the file as it is now, without blank ones
  void check(trace_record& record, std::size_t position, recording& file) {
    if (record.line == 0) {
      record.line = static_cast<std::uint32_t>(position);
      return;
    }
    const auto previous = std::exchange(previous_, record.line);
    if (std::exchange(file.has_line_numbers, true) && record.line != previous + 1 && file.gap.empty())
      file.gap = describe_gap(previous, record.line);
  }

 private:
  static std::string describe_gap(std::uint32_t previous, std::uint32_t next) {
    if (next <= previous)
      return fmt::format("the original line {} is repeated or out of order", next);
    return next == previous + 2
               ? fmt::format("the original line {} is missing", next - 1)
               : fmt::format("the original lines {} to {} are missing", previous + 1, next - 1);
  }

  std::uint32_t previous_ = 0;
};

} // namespace

const std::string& symbol::empty_string() {
  static const auto& empty = *new std::string; // never destroyed: see `scripts/lint`
  return empty;
}

symbol trace_record::keep(std::string_view field) {
  auto link =
      std::make_shared<std::pair<std::string, std::shared_ptr<const void>>>(field, std::move(storage));
  const symbol kept(&link->first);
  storage = std::move(link);
  return kept;
}

std::vector<std::string> describe_decisions(const trace_record& record, const replica_namer& name) {
  std::vector<std::string> sentences;
  for (const auto& made : record.decisions)
    sentences.push_back(describe(made, parse_replica_id(record.replica).value_or(no_replica), name));
  return sentences;
}

void read_blocks(const byte_source& source, recording& file,
                 const std::function<bool(std::vector<trace_record>&)>& consume) {
  block_splitter blocks(source);
  std::deque<std::future<parsed_lines>> pending;
  const auto max_pending = 2 * core_count();
  line_checker numbers;
  std::size_t line = 1;
  std::size_t skipped = 0;
  while (!blocks.is_at_end() || !pending.empty()) {
    while (!blocks.is_at_end() && pending.size() < max_pending) {
      auto block = blocks.next();
      if (blocks.is_at_end())
        pending.push_back(std::async(std::launch::deferred, parse_lines, std::move(block)));
      else
        pending.push_back(in_background(std::bind_front(parse_lines, std::move(block))));
    }
    auto [records, blank_lines, error] = pending.front().get();
    pending.pop_front();
    skipped += blank_lines;
    for (auto& record : records)
      numbers.check(record, ++line, file);
    if (!error.empty())
      file.parse_error = fmt::format("line {} {}: ignoring the rest of the file", line + skipped + 1, error);
    file.complete = error.empty() && (records.empty() ? file.complete : records.back().event == "end");
    if (!consume(records) || !error.empty())
      return;
  }
}

void read_records(const byte_source& source, recording& file, std::size_t expected_bytes) {
  read_blocks(source, file, [&](std::vector<trace_record>& block) {
    // Growing would need twice the memory for a moment. What is reserved in vain is never touched.
    if (file.records.empty())
      file.records.reserve(block.size() + block.size() * (expected_bytes / block_bytes) * 5 / 4);
    std::ranges::move(block, std::back_inserter(file.records));
    return true;
  });
}

recording read(std::string_view text, std::string path) {
  if (text.empty())
    throw read_error("is empty");
  recording file;
  file.path = std::move(path);
  const auto header = text.substr(0, text.find('\n'));
  parse_header(header, file);
  text.remove_prefix(std::min(text.size(), header.size() + 1));
  const auto copy_next = [&text](std::span<char> buffer) {
    const auto size = text.copy(buffer.data(), buffer.size());
    text.remove_prefix(size);
    return size;
  };
  if (!text.empty())
    read_records(copy_next, file, text.size());
  return file;
}

} // namespace troupe::trace
