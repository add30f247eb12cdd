// Sends random numbers at random times from one thread, while another counts what arrives. See scripts/replay-languages.
import java.net.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;

public class Gossip {
  public static void main(String[] args) throws Exception {
    var socket = new DatagramSocket(0, InetAddress.getByName("localhost"));
    post(socket, args, "FFFF", "\"hello\"");
    var received = new AtomicLong();
    var random = new Random();
    Executors.newSingleThreadExecutor().submit(() -> {
      while (true) {
        Thread.sleep(100 + random.nextInt(100));
        var text = List.of(received, UUID.randomUUID(), System.nanoTime(), new Object().hashCode());
        post(socket, args, args[2 + random.nextInt(args.length - 2)], "\"gossip\", \"text\": \"" + text + "\"");
      }
    });
    while (true) {
      var packet = new DatagramPacket(new byte[65535], 65535);
      socket.receive(packet);
      received.addAndGet(packet.getLength());
    }
  }

  static void post(DatagramSocket socket, String[] args, String dst, String rest) throws Exception {
    var format = "{\"src\": \"%s\", \"dst\": \"%s\", \"leader\": \"FFFF\", \"type\": %s}";
    var bytes = String.format(format, args[1], dst, rest).getBytes();
    socket.send(new DatagramPacket(bytes, bytes.length, InetAddress.getByName("localhost"), Integer.parseInt(args[0])));
  }
}
