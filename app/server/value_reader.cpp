#include "app/server/value_reader.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <optional>

namespace troupe::app {

namespace {

using network::resp_reply;
using arg_list = value_reader::arg_list;
using reply_list = value_reader::reply_list;

/// A batch is closed once it exceeds this size.
constexpr std::size_t batch_threshold_bytes = 1 << 20;

/// Splits `values` across commands that each start with `prefix`.
/// @param group_size  the number of consecutive values that must stay in one command
std::vector<arg_list> split_into_commands(const arg_list& prefix, const arg_list& values,
                                          std::size_t group_size) {
  std::vector<arg_list> commands;
  std::size_t bytes = 0;
  for (std::size_t n = 0; n < values.size(); ++n) {
    if (commands.empty() || (bytes > batch_threshold_bytes && n % group_size == 0)) {
      commands.push_back(prefix);
      bytes = 0;
    }
    commands.back().push_back(values[n]);
    bytes += values[n].size();
  }
  return commands;
}

std::size_t total_bytes(const resp_reply& reply) {
  auto bytes = reply.text.size();
  for (const auto& element : reply.elements)
    bytes += total_bytes(element);
  return bytes;
}

class string_reader : public sequential_reader {
 public:
  explicit string_reader(std::string key) : key_(std::move(key)) { advance({}, range()); }

  bool consume(resp_reply chunk) override {
    const auto bytes = chunk.text.size();
    is_first_ = offset_ == 0;
    offset_ += bytes;
    advance(std::move(chunk), range());
    return bytes == chunk_bytes;
  }
  std::vector<arg_list> write_commands() const override {
    return {{is_first_ ? "SET" : "APPEND", key_, current_chunk().text}};
  }

 private:
  static constexpr std::size_t chunk_bytes = 256 << 10;

  arg_list range() const {
    return {"GETRANGE", key_, std::to_string(offset_), std::to_string(offset_ + chunk_bytes - 1)};
  }

  std::string key_;
  std::size_t offset_ = 0;
  bool is_first_ = true;
};

class list_reader : public sequential_reader {
 public:
  explicit list_reader(std::string key) : key_(std::move(key)) { advance({}, range()); }

  bool consume(resp_reply chunk) override {
    const auto found = chunk.elements.size();
    const bool is_last = found < sizer_.count();
    offset_ += found;
    sizer_.adapt_to(chunk.elements);
    advance(std::move(chunk), range());
    return !is_last;
  }
  std::vector<arg_list> write_commands() const override {
    arg_list elements;
    for (const auto& element : current_chunk().elements)
      elements.push_back(element.text);
    return split_into_commands({"RPUSH", key_}, elements, 1);
  }
  std::vector<arg_list> verify_commands() const override {
    auto ranges = sequential_reader::verify_commands(); // LRANGE key start stop
    const auto offset = offset_ - current_chunk().elements.size();
    for (const auto start : batch_starts(current_chunk().elements))
      if (start > 0) {
        const auto stop = std::exchange(ranges.back().back(), std::to_string(offset + start - 1));
        ranges.push_back({"LRANGE", key_, std::to_string(offset + start), stop});
      }
    return ranges;
  }

 private:
  arg_list range() const {
    return {"LRANGE", key_, std::to_string(offset_), std::to_string(offset_ + sizer_.count() - 1)};
  }

  std::string key_;
  std::size_t offset_ = 0;
  batch_sizer sizer_;
};

/// The commands for a collection type that is read with a cursor.
struct scanned_type {
  std::string_view name;
  const char* scan;
  const char* write;
  const char* lookup; ///< accepts multiple members
  const char* count;
  bool has_values; ///< HSCAN and ZSCAN return member-value pairs
};

constexpr scanned_type scanned_types[] = {{"hash", "HSCAN", "HSET", "HMGET", "HLEN", true},
                                          {"set", "SSCAN", "SADD", "SMISMEMBER", "SCARD", false},
                                          {"zset", "ZSCAN", "ZADD", "ZMSCORE", "ZCARD", true}};

/// The target matches if it contains every source member and has the same cardinality.
class scan_reader : public value_reader {
 public:
  scan_reader(const scanned_type& type, std::string key) : type_(type), key_(std::move(key)) {}

  arg_list read_command() const override {
    if (scan_done_)
      return {type_.count, key_};
    return {type_.scan, key_, cursor_, "COUNT", std::to_string(sizer_.count())};
  }
  bool consume(resp_reply chunk) override {
    members_.clear();
    if (scan_done_) {
      size_ = std::move(chunk);
      return false;
    }
    cursor_ = chunk.elements.at(0).text;
    scan_done_ = cursor_ == "0";
    members_ = std::move(chunk.elements.at(1).elements);
    sizer_.adapt_to(members_);
    return true;
  }
  std::vector<arg_list> write_commands() const override {
    arg_list values;
    for (const auto& element : members_)
      values.push_back(element.text);
    if (type_.name == "zset") // ZADD takes the score first
      for (std::size_t n = 0; n < values.size(); n += 2)
        std::swap(values[n], values[n + 1]);
    return split_into_commands({type_.write, key_}, values, step());
  }
  std::vector<arg_list> verify_commands() const override {
    if (size_)
      return {{type_.count, key_}};
    if (members_.empty())
      return {};
    const auto starts = batch_starts(members_, step());
    std::vector<arg_list> lookups;
    for (std::size_t n = 0; n < members_.size(); n += step()) {
      if (std::binary_search(starts.begin(), starts.end(), n))
        lookups.push_back({type_.lookup, key_});
      lookups.back().push_back(members_[n].text);
    }
    return lookups;
  }
  bool matches(const reply_list& replies) const override {
    if (size_)
      return replies[0] == *size_;
    const auto found = join_batches(replies).elements;
    for (std::size_t n = 0; n < members_.size(); n += step())
      if (n / step() >= found.size() || !member_matches(n, found[n / step()]))
        return false;
    return true;
  }
  arg_list hash_fields() const override {
    arg_list fields;
    if (type_.name == "hash")
      for (std::size_t n = 0; n < members_.size(); n += 2)
        fields.push_back(members_[n].text);
    return fields;
  }

 private:
  std::size_t step() const { return type_.has_values ? 2 : 1; }
  /// @param found  the target's reply for `members_[index]`
  bool member_matches(std::size_t index, const resp_reply& found) const {
    if (!type_.has_values)
      return found.text == "1";
    const auto& value = members_[index + 1];
    // Later versions of Redis write the same number with fewer digits.
    return found == value ||
           (type_.name == "zset" && found.kind == '$' &&
            std::strtod(found.text.c_str(), nullptr) == std::strtod(value.text.c_str(), nullptr));
  }

  const scanned_type& type_;
  std::string key_;
  std::string cursor_ = "0";
  batch_sizer sizer_;
  bool scan_done_ = false;
  reply_list members_;
  std::optional<resp_reply> size_;
};

} // namespace

resp_reply map_value(const resp_reply& map, std::string_view name) {
  for (std::size_t n = 0; n + 1 < map.elements.size(); n += 2)
    if (map.elements[n].text == name)
      return map.elements[n + 1];
  return {};
}

bool is_unknown_command(const resp_reply& reply) {
  return reply.is_error() && (reply.text.starts_with("ERR unknown") || reply.text.starts_with("ERR Unknown"));
}

std::vector<std::size_t> batch_starts(const reply_list& elements, std::size_t step) {
  std::vector<std::size_t> starts{0};
  std::size_t bytes = 0;
  for (std::size_t n = 0; n < elements.size(); ++n) {
    if (bytes > batch_threshold_bytes && n % step == 0) {
      starts.push_back(n);
      bytes = 0;
    }
    bytes += total_bytes(elements[n]);
  }
  return starts;
}

resp_reply join_batches(const reply_list& replies) {
  auto joined = replies.front();
  for (std::size_t n = 1; n < replies.size(); ++n)
    joined.elements.insert(joined.elements.end(), replies[n].elements.begin(), replies[n].elements.end());
  return joined;
}

void batch_sizer::adapt_to(const reply_list& elements) {
  constexpr std::size_t target_bytes = 64 << 10;
  constexpr std::size_t max_count = 8192;
  std::size_t bytes = 0;
  for (const auto& element : elements)
    bytes += element.text.size();
  if (bytes > 2 * target_bytes)
    count_ = std::max<std::size_t>(count_ / 4, 1);
  else if (bytes < target_bytes)
    count_ = std::min(count_ * 4, max_count);
}

std::unique_ptr<value_reader> make_value_reader(std::string_view type, const std::string& key) {
  if (type == "string")
    return std::make_unique<string_reader>(key);
  if (type == "list")
    return std::make_unique<list_reader>(key);
  if (type == "stream")
    return make_stream_reader(key);
  const auto* const found = std::find_if(std::begin(scanned_types), std::end(scanned_types),
                                         [type](const auto& candidate) { return candidate.name == type; });
  return found == std::end(scanned_types) ? nullptr : std::make_unique<scan_reader>(*found, key);
}

} // namespace troupe::app
