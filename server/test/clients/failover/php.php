<?php
// phpredis or Predis across a failover; see ../topologies.mjs. The first argument names the library.
error_reporting(E_ALL & ~E_DEPRECATED);
ini_set("display_errors", "stderr");
require "Predis/Autoloader.php";
Predis\Autoloader::register();

[, $library, $topology] = $argv;
$ports = array_map("intval", array_slice($argv, 3));

function connect_phpredis($topology, $ports)
{
    if ($topology == "cluster")
        return new RedisCluster(null, array_map(fn($port) => "127.0.0.1:$port", $ports));
    $address = ["127.0.0.1", $ports[array_rand($ports)]];
    if ($topology == "sentinel") {
        $is_old = version_compare(phpversion("redis"), "6", "<");
        $sentinel = new RedisSentinel(...($is_old ? $address : [array_combine(["host", "port"], $address)]));
        $address = $sentinel->getMasterAddrByName("mymaster") ?: throw new RedisException("no master");
    }
    $client = new Redis();
    $client->connect($address[0], (int) $address[1]);
    return $client;
}

function connect_predis($topology, $ports)
{
    $urls = array_map(fn($port) => "tcp://127.0.0.1:$port", $ports);
    return match ($topology) {
        "standalone" => new Predis\Client($urls[0]),
        "sentinel" => new Predis\Client($urls, ["replication" => "sentinel", "service" => "mymaster"]),
        "cluster" => new Predis\Client($urls, ["cluster" => "redis"]),
    };
}

$client = null;
for ($number = 0; fgets(STDIN) !== false; ++$number) {
    for (;;) {
        try {
            $client ??= "connect_$library"($topology, $ports);
            $client->hset($library, "field $number", "x");
            $fields = $client->hlen($library);
            $publish = "return redis.call('publish', 'news', ARGV[1])"; // Predis cannot route PUBLISH in a cluster
            $receivers = $library == "predis" && $topology == "cluster"
                ? $client->eval($publish, 1, $library, "$library $number")
                : $client->publish("news", "$library $number");
            break;
        } catch (RedisException | RedisClusterException | Predis\CommunicationException | Predis\ClientException $error) {
            fwrite(STDERR, "$library retries: {$error->getMessage()}\n");
            $client = null; // as in the next request of a PHP application
            usleep(200000);
        }
    }
    if ($fields !== $number + 1 || ($receivers !== 1 && $topology != "cluster"))
        throw new LogicException("$fields fields, $receivers receivers");
    echo "done\n";
}
