// Sends random numbers at random times from one thread, while another counts what arrives. See scripts/replay-languages.
use std::collections::hash_map::RandomState;
use std::hash::{BuildHasher, Hasher};
use std::net::UdpSocket;
use std::sync::mpsc;
use std::time::{Duration, SystemTime};

fn main() {
    let args: Vec<String> = std::env::args().collect();
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(format!("127.0.0.1:{}", args[1])).unwrap();
    let post = |dst: &str, rest: &str| {
        let message = format!(r#"{{"src": "{}", "dst": "{dst}", "leader": "FFFF", "type": {rest}}}"#, args[2]);
        socket.send(message.as_bytes()).unwrap();
    };
    post("FFFF", r#""hello""#);

    let (sender, sizes) = mpsc::channel();
    let input = socket.try_clone().unwrap();
    std::thread::spawn(move || loop {
        sender.send(input.recv(&mut [0; 65535]).unwrap()).unwrap();
    });
    let mut received = 0;
    loop {
        let random = RandomState::new().build_hasher().finish();
        match sizes.recv_timeout(Duration::from_millis(100 + random % 100)) {
            Ok(size) => received += size,
            Err(_) => post(
                &args[3 + random as usize % (args.len() - 3)],
                &format!(r#""gossip", "text": "{received} {random} {:?}""#, SystemTime::now()),
            ),
        }
    }
}
