//! A careless test for `drive`, which ignores the responses to its orders.

use std::io::{self, Write as _};
use std::net::TcpStream;

pub fn order_each(lines: &[String]) {
    let url = std::env::var("SPLITBRAIN_URL").unwrap();
    let (address, path) = url.trim_start_matches("http://").split_once('/').unwrap();
    for line in lines {
        // The script cannot pass these through its own quotes and placeholders.
        let line = line.replace("INTACT", "\"./twin intact {data}\"");
        let mut connection = TcpStream::connect(address).unwrap();
        write!(connection, "POST /{path} HTTP/1.1\r\nContent-Length: {}\r\n\r\n{line}", line.len()).unwrap();
        io::copy(&mut connection, &mut io::sink()).unwrap();
    }
}
