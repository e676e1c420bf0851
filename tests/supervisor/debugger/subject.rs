//! Panics after three deposits.

fn deposit(balances: &mut [u64], account: usize) {
    std::thread::sleep(std::time::Duration::from_millis(100));
    balances[account] += 1; // panics
}

fn main() {
    let mut balances = [0; 3];
    for account in 0.. {
        deposit(&mut balances, account);
    }
}
