# redis-rb across a failover; see ../topologies.mjs.
require "redis"

topology, *ports = ARGV
addresses = ports.map { |port| { host: "127.0.0.1", port: port.to_i } }
client, reader = %i[master slave].map do |role|
  case topology
  when "standalone" then Redis.new(addresses[0])
  when "sentinel" then Redis.new(url: "redis://mymaster", sentinels: addresses, role: role)
  else Redis.new(cluster: addresses, replica: role == :slave)
  end
end

$stdout.sync = true
$stdin.each_line.with_index do |_, number|
  begin
    replies = client.multi do |transaction|
      transaction.hset("ruby", number, "x")
      transaction.expire("ruby", 600)
    end
    fields = reader.hlen("ruby")
    scripted = client.eval("return redis.call('hget', KEYS[1], ARGV[1])", keys: ["ruby"], argv: [number])
    receivers = client.publish("news", "ruby #{number}")
  rescue Redis::BaseConnectionError, Redis::Cluster::InitialSetupError => error
    warn "redis-rb retries: #{error.inspect}"
    sleep 0.2
    retry
  end
  raise [replies, fields, scripted].inspect unless [replies[1], fields, scripted] == [true, number + 1, "x"]
  raise "#{receivers} receivers" unless receivers == 1 || topology == "cluster"
  puts "done"
end
