#include "actors/trace/json_writer.hpp"

#include <rapidjson/writer.h>

namespace troupe::json {

struct json_writer::impl {
  /// RapidJSON's output stream concept.
  struct string_stream {
    using Ch = char;
    void Put(char byte) { out.push_back(byte); }
    void Flush() {}

    std::string& out;
  };

  explicit impl(std::string& out) : stream{out}, writer(stream, &allocator) {}

  string_stream stream;
  rapidjson::CrtAllocator allocator;
  rapidjson::Writer<string_stream> writer;
};

json_writer::json_writer(std::string& out) : impl_(std::make_unique<impl>(out)) {}
json_writer::~json_writer() = default;

void json_writer::start_object() { impl_->writer.StartObject(); }
void json_writer::end_object() { impl_->writer.EndObject(); }
void json_writer::start_array() { impl_->writer.StartArray(); }
void json_writer::end_array() { impl_->writer.EndArray(); }
void json_writer::number(std::uint64_t value) { impl_->writer.Uint64(value); }
void json_writer::signed_number(std::int64_t value) { impl_->writer.Int64(value); }
void json_writer::boolean(bool value) { impl_->writer.Bool(value); }
void json_writer::null() { impl_->writer.Null(); }

void json_writer::string(std::string_view text) {
  // An empty view may hold a null pointer, which RapidJSON rejects.
  impl_->writer.String(text.empty() ? "" : text.data(), static_cast<rapidjson::SizeType>(text.size()));
}

} // namespace troupe::json
