# The sockets of Redis clients, and the HTTP server.
troupe_library(troupe_client_ports PRECOMPILE caf
  SOURCES http_server.cpp tcp_sockets.cpp
  PUBLIC troupe_network troupe_resp)

# The client of the tools.
troupe_library(troupe_resp_client
  SOURCES reply_parser.cpp resp_client.cpp
  PUBLIC troupe_network troupe_resp)
