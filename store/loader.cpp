#include "store/loader.hpp"

#include "store/lua/sha1.hpp"

namespace troupe::kv {

namespace {

/// Reads a string or a collection header. Returns the number of elements that follow.
std::uint64_t begin_value(std::string& s, snapshot_text& in) {
  s = in.text();
  return 0;
}
std::uint64_t begin_value(stream& s, snapshot_text& in) {
  s.read_head(in);
  return in.number();
}
template <class Collection>
std::uint64_t begin_value(Collection&, snapshot_text& in) {
  const auto members = in.number();
  if (members == 0)
    in.fail("empty collection");
  return members;
}

void read_member_of(std::string&, snapshot_text&) {}
template <class Collection>
void read_member_of(Collection& c, snapshot_text& in) {
  c.read(in);
}

constexpr auto last_time = static_cast<std::uint64_t>(end_of_time.ms) - 1;

} // namespace

std::optional<std::string> loader::read(std::string_view data, bool is_all) {
  in_.go_on(data, is_all);
  bool goes_on = true;
  while (goes_on && !has_end_) {
    if (!has_head_)
      goes_on = in_.attempt([this] { read_head(); });
    else if (members_left_ > 0)
      goes_on = in_.attempt([this] { read_member(); });
    else
      goes_on = in_.attempt([this] { read_item(); });
  }
  if (has_end_ && in_.at() < data.size())
    in_.fail("trailing data");
  return in_.problem();
}

void loader::read_head() {
  in_.expect("keyspace 1\n");
  all_.around.now.ms = static_cast<std::int64_t>(in_.number(last_time));
  all_.around.last_version = in_.number();
  has_head_ = !in_.stopped();
}

void loader::read_item() {
  const auto type = in_.text();
  if (type == "end") {
    has_end_ = true;
    return;
  }
  if (all_.limits != apply_limits{}) // the limits come last
    return in_.fail("record out of order");
  if (type == "limits")
    return read_limits();
  if (type == "touched")
    return read_touched_version();
  if (last_touched_ || (type != "watch" && !all_.around.watches.markers().empty()))
    return in_.fail("record out of order");
  if (type == "watch")
    return read_watch_marker();
  if (type == "script") {
    read_script();
    return;
  }
  if (type == "library") {
    read_library();
    return;
  }
  auto fresh = make_value(type);
  if (!fresh) {
    in_.fail("unknown record type");
    return;
  }
  item i{std::move(*fresh)};
  const auto database = in_.number(databases::count - 1, "database index out of range");
  i.version = in_.number(all_.around.last_version, "key version out of range");
  if (const auto ends = static_cast<std::int64_t>(in_.number(last_time)); ends != 0)
    i.ends.ms = ends;
  const name_view key(in_.text());
  const auto members = i.value.visit([this](auto& v) { return begin_value(v, in_); });
  if (i.version == 0 || i.ends <= all_.around.now)
    in_.fail("expired or unversioned key");
  if (database < database_ || (!all_.all[database].items().empty() && key_ >= key))
    in_.fail("key out of order");
  if (in_.stopped())
    return;

  key_ = name(key);
  database_ = database;
  item_ = std::move(i);
  members_left_ = members;
  if (members_left_ == 0)
    finish_item();
}

void loader::read_script() {
  const auto place = in_.number();
  const auto body = in_.text();
  if (!in_.stopped() && !all_.scripts.restore(script::sha1_hex(body), {text(body), place}))
    in_.fail("duplicate script");
}

void loader::read_library() {
  const auto code = in_.text();
  if (in_.stopped())
    return;
  try {
    const auto name = load_library(all_, code, false);
    const auto& libraries = all_.libraries.all();
    if (libraries.at(libraries.size() - 1).key.view() != name)
      in_.fail("library out of order");
  } catch (const refusal&) {
    in_.fail("invalid function library");
  }
}

void loader::read_watch_marker() {
  const auto watched_at = in_.number(all_.around.last_version);
  const auto database = in_.number(databases::count - 1, "database index out of range");
  const auto hash = in_.number((std::uint64_t{1} << hash_bits) - 1);
  const auto version = in_.number(watched_at);
  if (!in_.stopped() && !all_.around.watches.restore(watched_at, {{database, hash}, version}))
    in_.fail("invalid WATCH marker");
}

void loader::read_touched_version() {
  const auto database = in_.number(databases::count - 1, "database index out of range");
  const auto version = in_.number(all_.around.last_version);
  if (version == 0 || (last_touched_ && database <= *last_touched_))
    in_.fail("invalid database version");
  if (in_.stopped())
    return;
  last_touched_ = database;
  all_.all[database].restore_touched_version(version);
}

void loader::read_limits() {
  apply_limits limits;
  for (const auto& limit : named_limits) {
    limits.*limit.value = in_.number(apply_limits::max_value, "limit too large");
    if (limits.*limit.value < apply_limits::min_value)
      in_.fail("limit too small");
  }
  if (!in_.stopped())
    all_.limits = limits;
}

void loader::read_member() {
  item_.value.visit([this](auto& v) { read_member_of(v, in_); });
  if (!in_.stopped() && --members_left_ == 0)
    finish_item();
}

void loader::finish_item() { all_.all[database_].append(key_, std::move(item_)); }

} // namespace troupe::kv
