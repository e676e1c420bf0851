//! Takes a lock twice.

static TABLE: std::sync::Mutex<()> = std::sync::Mutex::new(());

fn main() {
    let _first = TABLE.lock();
    let _second = TABLE.lock(); // again
}
