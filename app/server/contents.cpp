#include "app/server/contents.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <optional>

namespace troupe::app {

namespace {

using net::answer;
using words = contents::words;
using answers = contents::answers;

/// A batch is closed once it exceeds this size.
constexpr std::size_t enough_bytes = 1 << 20;

/// Splits `values` across commands that each start with `prefix`.
/// @param group_size  the number of consecutive values that must stay in one command
std::vector<words> in_commands(const words& head, const words& values, std::size_t together) {
  std::vector<words> all;
  std::size_t bytes = 0;
  for (std::size_t n = 0; n < values.size(); ++n) {
    if (all.empty() || (bytes > enough_bytes && n % together == 0)) {
      all.push_back(head);
      bytes = 0;
    }
    all.back().push_back(values[n]);
    bytes += values[n].size();
  }
  return all;
}

std::size_t total_bytes(const answer& reply) {
  auto bytes = reply.text.size();
  for (const auto& element : reply.elements)
    bytes += total_bytes(element);
  return bytes;
}

class string_contents : public in_order {
 public:
  explicit string_contents(std::string key) : key_(std::move(key)) { go_on({}, range()); }

  bool take(answer piece) override {
    const auto bytes = piece.text.size();
    is_first_ = at_ == 0;
    at_ += bytes;
    go_on(std::move(piece), range());
    return bytes == piece_bytes;
  }
  std::vector<words> writes() const override { return {{is_first_ ? "SET" : "APPEND", key_, piece().text}}; }

 private:
  static constexpr std::size_t piece_bytes = 256 << 10;

  words range() const {
    return {"GETRANGE", key_, std::to_string(at_), std::to_string(at_ + piece_bytes - 1)};
  }

  std::string key_;
  std::size_t at_ = 0;
  bool is_first_ = true;
};

class list_contents : public in_order {
 public:
  explicit list_contents(std::string key) : key_(std::move(key)) { go_on({}, range()); }

  bool take(answer piece) override {
    const auto found = piece.elements.size();
    const bool is_last = found < pace_.count();
    at_ += found;
    pace_.adapt_to(piece.elements);
    go_on(std::move(piece), range());
    return !is_last;
  }
  std::vector<words> writes() const override {
    words elements;
    for (const auto& e : piece().elements)
      elements.push_back(e.text);
    return in_commands({"RPUSH", key_}, elements, 1);
  }
  std::vector<words> checks() const override {
    auto ranges = in_order::checks(); // LRANGE key start stop
    const auto offset = at_ - piece().elements.size();
    for (const auto start : batch_starts(piece().elements))
      if (start > 0) {
        const auto stop = std::exchange(ranges.back().back(), std::to_string(offset + start - 1));
        ranges.push_back({"LRANGE", key_, std::to_string(offset + start), stop});
      }
    return ranges;
  }

 private:
  words range() const {
    return {"LRANGE", key_, std::to_string(at_), std::to_string(at_ + pace_.count() - 1)};
  }

  std::string key_;
  std::size_t at_ = 0;
  pace pace_;
};

/// The commands for a collection type that is read with a cursor.
struct scanned_type {
  std::string_view name;
  const char* scan;
  const char* write;
  const char* look_up; ///< accepts multiple members
  const char* count;
  bool has_values; ///< HSCAN and ZSCAN return member-value pairs
};

constexpr scanned_type scanned_types[] = {{"hash", "HSCAN", "HSET", "HMGET", "HLEN", true},
                                          {"set", "SSCAN", "SADD", "SMISMEMBER", "SCARD", false},
                                          {"zset", "ZSCAN", "ZADD", "ZMSCORE", "ZCARD", true}};

/// The target matches if it contains every source member and has the same cardinality.
class scanned_contents : public contents {
 public:
  scanned_contents(const scanned_type& type, std::string key) : type_(type), key_(std::move(key)) {}

  words question() const override {
    if (is_scanned_)
      return {type_.count, key_};
    return {type_.scan, key_, cursor_, "COUNT", std::to_string(pace_.count())};
  }
  bool take(answer piece) override {
    members_.clear();
    if (is_scanned_) {
      size_ = std::move(piece);
      return false;
    }
    cursor_ = piece.elements.at(0).text;
    is_scanned_ = cursor_ == "0";
    members_ = std::move(piece.elements.at(1).elements);
    pace_.adapt_to(members_);
    return true;
  }
  std::vector<words> writes() const override {
    words values;
    for (const auto& m : members_)
      values.push_back(m.text);
    if (type_.name == "zset") // ZADD takes the score first
      for (std::size_t n = 0; n < values.size(); n += 2)
        std::swap(values[n], values[n + 1]);
    return in_commands({type_.write, key_}, values, step());
  }
  std::vector<words> checks() const override {
    if (size_)
      return {{type_.count, key_}};
    if (members_.empty())
      return {};
    const auto starts = batch_starts(members_, step());
    std::vector<words> lookups;
    for (std::size_t n = 0; n < members_.size(); n += step()) {
      if (std::binary_search(starts.begin(), starts.end(), n))
        lookups.push_back({type_.look_up, key_});
      lookups.back().push_back(members_[n].text);
    }
    return lookups;
  }
  bool is_same(const answers& heard) const override {
    if (size_)
      return heard[0] == *size_;
    const auto found = join_batches(heard).elements;
    for (std::size_t n = 0; n < members_.size(); n += step())
      if (n / step() >= found.size() || !is_there(n, found[n / step()]))
        return false;
    return true;
  }
  words hash_fields() const override {
    words fields;
    if (type_.name == "hash")
      for (std::size_t n = 0; n < members_.size(); n += 2)
        fields.push_back(members_[n].text);
    return fields;
  }

 private:
  std::size_t step() const { return type_.has_values ? 2 : 1; }
  /// @param found  the target's reply for the nth member
  bool is_there(std::size_t n, const answer& found) const {
    if (!type_.has_values)
      return found.text == "1";
    const auto& value = members_[n + 1];
    // Later versions of Redis write the same number with fewer digits.
    return found == value ||
           (type_.name == "zset" && found.kind == '$' &&
            std::strtod(found.text.c_str(), nullptr) == std::strtod(value.text.c_str(), nullptr));
  }

  const scanned_type& type_;
  std::string key_;
  std::string cursor_ = "0";
  pace pace_;
  bool is_scanned_ = false;
  answers members_;
  std::optional<answer> size_;
};

} // namespace

answer map_value(const answer& map, std::string_view name) {
  for (std::size_t n = 0; n + 1 < map.elements.size(); n += 2)
    if (map.elements[n].text == name)
      return map.elements[n + 1];
  return {};
}

bool is_unknown_command(const answer& reply) {
  return reply.is_error() && (reply.text.starts_with("ERR unknown") || reply.text.starts_with("ERR Unknown"));
}

std::vector<std::size_t> batch_starts(const answers& elements, std::size_t step) {
  std::vector<std::size_t> starts{0};
  std::size_t bytes = 0;
  for (std::size_t n = 0; n < elements.size(); ++n) {
    if (bytes > enough_bytes && n % step == 0) {
      starts.push_back(n);
      bytes = 0;
    }
    bytes += total_bytes(elements[n]);
  }
  return starts;
}

answer join_batches(const answers& replies) {
  auto joined = replies.front();
  for (std::size_t n = 1; n < replies.size(); ++n)
    joined.elements.insert(joined.elements.end(), replies[n].elements.begin(), replies[n].elements.end());
  return joined;
}

void pace::adapt_to(const answers& elements) {
  constexpr std::size_t wanted_bytes = 64 << 10;
  constexpr std::size_t most = 8192;
  std::size_t bytes = 0;
  for (const auto& e : elements)
    bytes += e.text.size();
  if (bytes > 2 * wanted_bytes)
    count_ = std::max<std::size_t>(count_ / 4, 1);
  else if (bytes < wanted_bytes)
    count_ = std::min(count_ * 4, most);
}

std::unique_ptr<contents> contents_of(std::string_view type, const std::string& key) {
  if (type == "string")
    return std::make_unique<string_contents>(key);
  if (type == "list")
    return std::make_unique<list_contents>(key);
  if (type == "stream")
    return contents_of_stream(key);
  const auto* const t = std::find_if(std::begin(scanned_types), std::end(scanned_types),
                                     [type](const auto& s) { return s.name == type; });
  return t == std::end(scanned_types) ? nullptr : std::make_unique<scanned_contents>(*t, key);
}

} // namespace troupe::app
