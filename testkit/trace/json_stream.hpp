#pragma once
// The stream from which RapidJSON parses a line of a trace in place. Private to this folder.

#include "actors/json/reading.hpp"

namespace troupe::trace {

struct json_stream : rapidjson::InsituStringStream {
  using rapidjson::InsituStringStream::InsituStringStream;

  /// RapidJSON finds this through its argument. Its own is not inlined, and takes a tenth of the reader's
  /// time although a trace has no spaces.
  [[gnu::always_inline]] friend void SkipWhitespace(json_stream& stream) {
    while (stream.Peek() == ' ' || stream.Peek() == '\t' || stream.Peek() == '\r' || stream.Peek() == '\n')
      stream.Take();
  }
};

} // namespace troupe::trace

template <>
struct rapidjson::StreamTraits<troupe::trace::json_stream> : StreamTraits<InsituStringStream> {};
