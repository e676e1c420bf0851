//! Waits for a channel without blocking.

use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

fn main() {
    let (start, (sender, receiver)) = (Instant::now(), mpsc::channel());
    thread::spawn(move || {
        thread::sleep(Duration::from_secs(1));
        sender.send(())
    });
    while receiver.try_recv().is_err() {
        std::hint::spin_loop();
    }
    println!("rust: {}", start.elapsed().as_secs());
}
