#include "store/saver.hpp"

#include "protocol/snapshot_text.hpp"

#include <fmt/format.h>

namespace troupe::kv {

namespace {

void write_limits(std::string& out, const apply_limits& limits) {
  if (limits == apply_limits{})
    return;
  write_text(out, "limits");
  for (const auto& limit : named_limits)
    write_number(out, limits.*limit.value);
}

} // namespace

saver::saver(const databases& all)
    : now_(all.around.now), last_version_(all.around.last_version), scripts_(all.scripts.all()),
      libraries_(all.libraries.all()), markers_(all.around.watches.markers()), limits_(all.limits) {
  for (const auto& database : all.all) {
    all_.push_back(database.items());
    touched_versions_.push_back(database.touched_version());
  }
  next_ = all_[0].begin();
}

bool saver::go_on(std::string& out, std::size_t bytes) {
  const auto end = out.size() + bytes;
  if (!has_begun_) {
    out += "keyspace 1\n";
    write_number(out, static_cast<std::uint64_t>(now_.ms));
    write_number(out, last_version_);
    has_begun_ = true;
  }
  while (out.size() < end) {
    if (value_) {
      if (value_->visit([&](const auto& v) { return go_on(v, out, end); }))
        value_ = nullptr;
    } else if (next_ != all_[database_].end()) {
      if (next_->value->ends > now_)
        begin_item(out);
      ++next_;
    } else if (database_ + 1 < all_.size()) {
      next_ = all_[++database_].begin();
    } else if (script_ < scripts_.size()) {
      const auto& [sha1, script] = scripts_.at(script_++);
      write_text(out, "script");
      write_number(out, script.place);
      write_text(out, script.body.view());
    } else if (library_ < libraries_.size()) {
      write_text(out, "library");
      write_text(out, libraries_.at(library_++).value.code.view());
    } else if (marker_ < markers_.size()) {
      write_watch_marker(out);
    } else {
      write_touched_versions(out);
      write_limits(out, limits_);
      write_text(out, "end");
      return true;
    }
  }
  return false;
}

void saver::write_watch_marker(std::string& out) {
  const auto& [watched_at, marker] = markers_.at(marker_++);
  write_text(out, "watch");
  write_number(out, watched_at);
  write_number(out, marker.key.database);
  write_number(out, marker.key.hash);
  write_number(out, marker.version);
}

void saver::write_touched_versions(std::string& out) const {
  for (std::size_t database = 0; database < touched_versions_.size(); ++database)
    if (touched_versions_[database] != 0) {
      write_text(out, "touched");
      write_number(out, database);
      write_number(out, touched_versions_[database]);
    }
}

void saver::begin_item(std::string& out) {
  const auto& i = *next_->value;
  write_text(out, type_name(i.value));
  write_number(out, database_);
  write_number(out, i.version);
  write_number(out, i.ends == end_of_time ? 0 : static_cast<std::uint64_t>(i.ends.ms));
  write_text(out, next_->key.view());
  value_ = &i.value;
  at_ = 0;
}

bool saver::go_on(const std::string& s, std::string& out, std::size_t end) {
  if (at_ == 0)
    out += fmt::format("{} ", s.size());
  const auto room = end - std::min(end, out.size());
  const auto piece = std::min(s.size() - at_, std::max(room, std::size_t{1}));
  out.append(s, at_, piece);
  at_ += piece;
  if (at_ < s.size())
    return false;
  out += '\n';
  return true;
}

bool saver::go_on(const stream& s, std::string& out, std::size_t end) {
  if (at_ == 0) {
    s.write_head(out);
    write_number(out, s.size());
    part_ = {};
  }
  while (at_ < s.size()) {
    s.write(part_, out);
    ++at_; // advance before breaking, or the next chunk would repeat the header
    if (out.size() >= end)
      break;
  }
  return at_ == s.size();
}

template <class Collection>
bool saver::go_on(const Collection& c, std::string& out, std::size_t end) {
  if (at_ == 0)
    write_number(out, c.size());
  do // write at least one element, or the next chunk would repeat the count
    c.write(at_++, out);
  while (at_ < c.size() && out.size() < end);
  return at_ == c.size();
}

void saver::discard(garbage& to) {
  for (auto& items : all_)
    to.add(std::move(items));
}

} // namespace troupe::kv
