#!/usr/bin/env ruby
# Sends random numbers at random times from one thread, while another counts what arrives. See scripts/replay-languages.
require "json"
require "socket"

port, id, *peers = ARGV
socket = UDPSocket.new
socket.bind("localhost", 0)
post = lambda do |dst, fields|
  socket.send({ src: id, dst: dst, leader: "FFFF", **fields }.to_json, 0, "localhost", port.to_i)
end
post.call("FFFF", type: "hello")

received = 0
Thread.new do
  loop do
    sleep(0.1 + rand / 10)
    post.call(peers.sample, type: "gossip", received: received, number: rand, time: Time.now.to_f, pid: Process.pid)
  end
end
loop { received += socket.recv(65_535).size }
