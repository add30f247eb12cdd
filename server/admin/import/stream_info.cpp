#include "server/admin/import/stream_info.hpp"

#include "server/store/text/numbers.hpp"

namespace troupe::admin {

namespace {

/// Also checks the preconditions of `store::stream`, which would otherwise end the process.
class stream_info_parser {
 public:
  explicit stream_info_parser(const admin_client& server) : server_(server) {}

  store::stream parse(const resp_reply& info) const {
    store::stream result;
    for (const auto& entry : field(info, "entries").elements) {
      expect(entry.elements.size() == 2 && result.last_id < id(entry.elements[0]));
      std::vector<std::string_view> strings;
      for (const auto& element : entry.elements[1].elements)
        strings.emplace_back(element.text);
      expect(!strings.empty() && strings.size() % 2 == 0);
      result.add(id(entry.elements[0]), strings);
    }
    result.last_id = id(field(info, "last-generated-id"));
    result.max_deleted_id = id(field(info, "max-deleted-entry-id"));
    result.entries_added = static_cast<std::uint64_t>(number(field(info, "entries-added")));
    for (const auto& group : field(info, "groups").elements) {
      const auto& name = field(group, "name").text;
      expect(result.find_group(name) == nullptr);
      result.add_group(name, parse_group(group));
    }
    return result;
  }

 private:
  store::consumer_group parse_group(const resp_reply& info) const {
    store::consumer_group group;
    group.last_id = id(field(info, "last-delivered-id"));
    group.entries_read = store::parse_integer(field(info, "entries-read").text);
    for (const auto& consumer : field(info, "consumers").elements) {
      const auto& name = field(consumer, "name").text;
      const auto active_ms = number(field(consumer, "active-time"));
      group.touch_consumer(name, wall_time{number(field(consumer, "seen-time"))});
      group.set_active_time(name, active_ms < 0 ? std::nullopt : std::optional(wall_time{active_ms}));
      for (const auto& pending : field(consumer, "pending").elements) {
        const auto& parts = pending.elements;
        expect(parts.size() == 3);
        group.deliver(id(parts[0]), name, wall_time{number(parts[1])}, number(parts[2]));
      }
    }
    return group;
  }

  [[noreturn]] void fail() const { server_.fail("protocol error: unexpected reply to XINFO STREAM"); }
  void expect(bool condition) const {
    if (!condition)
      fail();
  }
  const resp_reply& field(const resp_reply& map, std::string_view name) const {
    for (std::size_t n = 0; n + 1 < map.elements.size(); n += 2)
      if (map.elements[n].text == name)
        return map.elements[n + 1];
    fail();
  }
  store::stream_id id(const resp_reply& reply) const {
    if (const auto parsed = store::parse_id(reply.text, 0))
      return *parsed;
    fail();
  }
  std::int64_t number(const resp_reply& reply) const {
    if (const auto parsed = store::parse_integer(reply.text))
      return *parsed;
    fail();
  }

  const admin_client& server_;
};

} // namespace

std::optional<store::stream> read_stream_info(admin_client& server, const std::string& key) {
  const auto info = server.call({"XINFO", "STREAM", key, "FULL", "COUNT", "0"}, net::max_data_reply_bytes);
  if (info.is_error())
    return std::nullopt;
  return stream_info_parser(server).parse(info);
}

} // namespace troupe::admin
