#include "actors/json/writer.hpp"

#include "actors/json/rapidjson.hpp"
#include "protocol/utf8.hpp"

#include <cmath>

namespace troupe::json {

struct json_writer::impl {
  /// RapidJSON's output stream concept.
  struct string_stream {
    using Ch = char;
    void Put(char byte) { out.push_back(byte); }
    void Flush() {}

    std::string& out;
  };
  using compact_writer = sax_writer<string_stream>;

  impl(std::string& out, layout chosen) : stream{out}, style(chosen), writer(stream, &allocator) {
    writer.SetIndent(' ', 2);
    writer.SetFormatOptions(rapidjson::kFormatSingleLineArray);
  }

  /// A PrettyWriter adds its whitespace in functions that hide those of its compact base class.
  template <class Write>
  void write(Write token) {
    if (style == layout::compact) {
      token(static_cast<compact_writer&>(writer));
      return;
    }
    token(writer);
    if (writer.IsComplete())
      stream.Put('\n');
  }

  string_stream stream;
  layout style;
  checked_allocator allocator;
  pretty_writer<string_stream> writer;
};

json_writer::json_writer(std::string& out, layout style) : impl_(std::make_unique<impl>(out, style)) {}
json_writer::~json_writer() = default;

void json_writer::start_object() {
  impl_->write([](auto& out) { out.StartObject(); });
}
void json_writer::end_object() {
  impl_->write([](auto& out) { out.EndObject(); });
}
void json_writer::start_array() {
  impl_->write([](auto& out) { out.StartArray(); });
}
void json_writer::end_array() {
  impl_->write([](auto& out) { out.EndArray(); });
}
void json_writer::number(std::uint64_t value) {
  impl_->write([=](auto& out) { out.Uint64(value); });
}
void json_writer::signed_number(std::int64_t value) {
  impl_->write([=](auto& out) { out.Int64(value); });
}
void json_writer::real(double value) {
  if (!std::isfinite(value)) // JSON has no such number, and RapidJSON would write nothing
    return null();
#ifndef __clang_analyzer__ // it reports an impossible buffer underflow inside RapidJSON
  impl_->write([=](auto& out) { out.Double(value); });
#endif
}
void json_writer::boolean(bool value) {
  impl_->write([=](auto& out) { out.Bool(value); });
}
void json_writer::null() {
  impl_->write([](auto& out) { out.Null(); });
}

void json_writer::string(std::string_view text) {
  std::string repaired;
  if (!is_utf8(text))
    text = repaired = to_utf8(text);
  // An empty view may hold a null pointer, which RapidJSON rejects.
  const char* const data = text.empty() ? "" : text.data();
  impl_->write([=](auto& out) { out.String(data, static_cast<rapidjson::SizeType>(text.size())); });
}

} // namespace troupe::json
