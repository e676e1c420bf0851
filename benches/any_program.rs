//! Measures what the master's network costs programs that communicate over TCP, compared with plain loopback and with
//! common proxies: `cargo bench --profile release --bench any_program`.
//!
//! With etcd on this machine, it also measures how long a partition of ten seconds takes in virtual time. Last
//! come the costs of spin loops and of the search for them; `-- spin` measures only these.
//! `-- image FILE` measures how long a node takes to start in an image that has `sleep`.
//!
//! This program is its own server and client. `serve` answers each byte, and counts the bytes of longer requests. `ask`
//! prints how many round trips a second its connections make. `send` prints how many MiB a second arrive. `upload`
//! prints how long 4 MB take.

use std::env;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

/// The duration of a measurement.
const TIME: Duration = Duration::from_secs(2);
/// The first byte of a transfer whose bytes are counted instead of answered.
const BULK: u8 = 0;
/// The first byte of a transfer of [`UPLOAD_BYTES`], which is answered once.
const UPLOAD: u8 = 2;
const UPLOAD_BYTES: usize = 4_000_000;
const PORT: &str = "7000";
const PROXY_PORT: &str = "7001";

fn main() {
    let arguments: Vec<_> = env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["serve", port] => serve(port),
        ["ask", address, connections] => {
            println!("{:.0}", ask(address, connections.parse().expect("a number")));
        }
        ["send", address] => println!("{:.0}", send(address)),
        ["upload", address] => println!("{:.3}", upload(address)),
        ["spin", ..] => spin_loops(),
        ["image", file, ..] => start_in_image(file),
        _ => compare(),
    }
}

fn serve(port: &str) {
    for connection in TcpListener::bind(format!("0.0.0.0:{port}")).expect("the port is free").incoming() {
        thread::spawn(move || answer(connection.expect("a connection")));
    }
}

fn answer(mut connection: TcpStream) -> Option<()> {
    connection.set_nodelay(true).ok()?;
    let mut buffer = vec![0; 1 << 18];
    let count = connection.read(&mut buffer).ok()?;
    if buffer[0] == UPLOAD {
        connection.read_exact(&mut vec![0; UPLOAD_BYTES - count]).ok()?;
    }
    if buffer[0] == BULK {
        let (begin, mut bytes) = (Instant::now(), count);
        while begin.elapsed() < TIME {
            bytes += connection.read(&mut buffer).ok()?;
        }
        connection.write_all(&(bytes as u64).to_be_bytes()).ok()?;
        // Closing a connection with unread data would reset it, and the answer would be lost.
        while connection.read(&mut buffer).ok()? > 0 {}
        return None;
    }
    loop {
        connection.write_all(&buffer[..1]).ok()?;
        connection.read_exact(&mut buffer[..1]).ok()?;
    }
}

/// Returns how many round trips a second this many connections make.
fn ask(address: &str, connections: usize) -> f64 {
    let ask = |address: String| {
        thread::spawn(move || {
            let mut connection = connect(&address);
            let (begin, mut trips) = (Instant::now(), 0_u64);
            while begin.elapsed() < TIME {
                connection.write_all(&[1]).expect("it is open");
                connection.read_exact(&mut [0]).expect("it answers");
                trips += 1;
            }
            trips
        })
    };
    let threads: Vec<_> = (0..connections).map(|_| ask(address.to_owned())).collect();
    threads.into_iter().map(|thread| thread.join().expect("it ends")).sum::<u64>() as f64 / TIME.as_secs_f64()
}

/// Returns how many MiB a second arrive at the server.
fn send(address: &str) -> f64 {
    let mut connection = connect(address);
    let mut answers = connection.try_clone().expect("another handle");
    let sender = thread::spawn(move || while connection.write_all(&[BULK; 1 << 18]).is_ok() {});
    let mut bytes = [0; 8];
    answers.read_exact(&mut bytes).expect("it says how much came");
    answers.shutdown(std::net::Shutdown::Both).expect("it is open");
    sender.join().expect("it ends");
    u64::from_be_bytes(bytes) as f64 / TIME.as_secs_f64() / f64::from(1 << 20)
}

/// Returns after how many seconds the server has confirmed an upload.
fn upload(address: &str) -> f64 {
    let mut connection = connect(address);
    let begin = Instant::now();
    connection.write_all(&vec![UPLOAD; UPLOAD_BYTES]).expect("it is open");
    connection.read_exact(&mut [0]).expect("it answers");
    begin.elapsed().as_secs_f64()
}

/// Compares the simulated TCP with the kernel's, on a link that loses packets.
fn uploads_with_loss(own: &str) {
    const SEEDS: usize = 21;
    for (percent, time) in [(5, "virtual"), (5, "wall"), (20, "virtual"), (20, "wall")] {
        let mut script = tempfile::NamedTempFile::new().expect("a file");
        let start =
            format!("run \"{own} serve {PORT}\" port={PORT}\ncluster servers=1 clients=1\nloss s1 c1 {percent}%");
        writeln!(script, "{start}\nexec c1 \"{own} upload s1:{PORT}\" within 900s").expect("it can be written");
        let run = |seed: usize| {
            let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
            let output = master.args(["--time", time, "--seed", &seed.to_string()]).arg(script.path()).output();
            String::from_utf8_lossy(&output.expect("master runs").stdout).trim().parse().expect("a time")
        };
        let mut seconds: Vec<f64> = (1..=SEEDS).map(run).collect();
        seconds.sort_by(f64::total_cmp);
        let [least, median, most] = [0, SEEDS / 2, SEEDS - 1].map(|index| seconds[index]);
        println!("4 MB with {percent} % loss, --time {time}: {median:.2} s ({least:.2} to {most:.2}, {SEEDS} seeds)");
    }
}

fn connect(address: &str) -> TcpStream {
    let connection = (0..200)
        .find_map(|_| TcpStream::connect(address).inspect_err(|_| thread::sleep(Duration::from_millis(10))).ok());
    let connection = connection.expect("somebody listens");
    connection.set_nodelay(true).expect("it is open");
    connection
}

/// A process that is killed when this value is dropped.
struct Server(Child);

impl Server {
    fn start(program: &str, arguments: &[&str]) -> Option<Self> {
        let mut command = Command::new(program);
        command.args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok().map(Self)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn compare() {
    let own = env::current_exe().expect("it runs").display().to_string();
    let _server = Server::start(&own, &["serve", PORT]).expect("it starts");
    let here = |port: &str| {
        let address = format!("127.0.0.1:{port}");
        [ask(&address, 1), ask(&address, 50), send(&address)]
    };
    let plain = here(PORT);
    show("plain loopback", plain, plain);
    show("through master", through_master(&own), plain);
    let target = format!("TCP:127.0.0.1:{PORT},nodelay");
    if let Some(_proxy) = Server::start("socat", &[&format!("TCP-LISTEN:{PROXY_PORT},fork,reuseaddr,nodelay"), &target])
    {
        show("through socat", here(PROXY_PORT), plain);
    }
    let folder = tempfile::tempdir().expect("a folder");
    let configuration = folder.path().join("haproxy.cfg");
    let text = format!(
        "defaults\n mode tcp\n timeout connect 5s\n timeout client 60s\n timeout server 60s\n\
         listen all\n bind 127.0.0.1:7002\n server one 127.0.0.1:{PORT}\n"
    );
    std::fs::write(&configuration, text).expect("a folder of our own");
    if let Some(_proxy) = Server::start("haproxy", &["-f", &configuration.display().to_string()]) {
        show("through haproxy", here("7002"), plain);
    }
    uploads_with_loss(&own);
    partition_of_etcd();
    spin_loops();
}

fn show(what: &str, [one, fifty, bulk]: [f64; 3], [one_plain, fifty_plain, bulk_plain]: [f64; 3]) {
    println!(
        "{what}: {one:.0} round trips a second with 1 connection ({:.2}), {fifty:.0} with 50 ({:.2}), {bulk:.0} MiB/s ({:.2})",
        one / one_plain,
        fifty / fifty_plain,
        bulk / bulk_plain
    );
}

/// Measures the same figures between two nodes of a run, and prints how long five servers take until they listen.
fn through_master(own: &str) -> [f64; 3] {
    let run = |script: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
        let mut master = command
            .args(["--time", "wall", "-v"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("master starts");
        master.stdin.take().expect("a pipe").write_all(script.as_bytes()).expect("it reads the script");
        let output = master.wait_with_output().expect("master ends");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let begin = |servers: u32| {
        format!("run \"{own} serve {PORT}\" network=ip port={PORT}\ncluster servers={servers} clients=1\n")
    };
    let said = run(&(begin(5) + "exec c1 \"true\"\n"));
    let first = said.lines().find(|line| line.contains(" exec ")).and_then(|line| line.split_whitespace().next());
    println!("five servers listen after {} s", first.expect("a time"));
    let questions = ["ask s1:7000 1", "ask s1:7000 50", "send s1:7000"];
    let questions: String = questions.iter().map(|what| format!("exec c1 \"{own} {what}\" within 30s\n")).collect();
    let said = run(&(begin(1) + &questions));
    let figures: Vec<f64> = said.lines().filter_map(|line| line.trim().strip_prefix("| ")?.parse().ok()).collect();
    figures.try_into().expect("three figures")
}

/// Measures three members of etcd whose first one is cut off for ten seconds of virtual time.
fn partition_of_etcd() {
    const RUNS: usize = 5;
    let script = "run \"etcd --name {name} --data-dir {data} --initial-cluster {servers:NAME=http://NAME:2380} \
                  --initial-advertise-peer-urls http://{name}:2380 --listen-peer-urls http://{address}:2380 \
                  --listen-client-urls http://{address}:2379 --advertise-client-urls http://{name}:2379\" \
                  network=ip port=2379\ncluster servers=3 clients=1\npartition s1 | s2 s3\nwait 10s\nheal\n\
                  expect exec c1 \"etcdctl --endpoints=s1:2379 put color green\" == OK within 10s\n";
    if Command::new("etcd").arg("--version").output().is_err() {
        return println!("skipped: there is no etcd");
    }
    let mut seconds: Vec<_> = (0..RUNS)
        .map(|_| {
            let begin = Instant::now();
            let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
            let mut master = command.args(["--time", "virtual"]).stdin(Stdio::piped()).spawn().expect("master starts");
            master.stdin.take().expect("a pipe").write_all(script.as_bytes()).expect("it reads the script");
            assert!(master.wait().expect("master ends").success());
            begin.elapsed().as_secs_f64()
        })
        .collect();
    seconds.sort_by(f64::total_cmp);
    println!("ten seconds of a partition of etcd: {:.2} s (median of {RUNS})", seconds[RUNS / 2]);
}

/// Measures whole runs that start one node, with and without an image.
fn start_in_image(file: &str) {
    const RUNS: usize = 21;
    let time = |option: &String| {
        let mut script = tempfile::NamedTempFile::new().expect("a file");
        writeln!(script, "run \"sleep 9\" {option}\ncluster servers=1\nwait 1s").expect("it can be written");
        let begin = Instant::now();
        assert!(Command::new(env!("CARGO_BIN_EXE_master")).arg(script.path()).status().expect("it starts").success());
        begin.elapsed()
    };
    let options = ["network=ip".to_owned(), format!("image={file:?}")];
    println!("the first run, which may unpack the image: {:.0?}", time(&options[1]));
    let mut pairs: Vec<_> = (0..RUNS).map(|_| options.each_ref().map(time)).collect();
    for (index, option) in options.iter().enumerate() {
        pairs.sort_by_key(|pair| pair[index]);
        println!("{option}: {:.0?} (median of {RUNS})", pairs[RUNS / 2][index]);
    }
}

/// Measures the CPU time of servers that wait in loops, and what the search for such loops costs a computation.
fn spin_loops() {
    const PROGRAMS: &str = "tests/supervisor/spin";
    const COMPUTATIONS: [&str; 2] = ["for _ in range(100_000_000): pass", "sum(i * i % 7 for i in range(30_000_000))"];
    let Ok(found) = Command::new("python3").args(["-c", "import sys; print(sys.executable, end='')"]).output() else {
        return println!("skipped: there is no python3");
    };
    let python = String::from_utf8_lossy(&found.stdout).into_owned();
    let master = |script: &str| {
        let mut file = tempfile::NamedTempFile::new().expect("a file");
        file.write_all(script.replace("python3", &python).as_bytes()).expect("it can be written");
        median_cpu_seconds(Command::new(env!("CARGO_BIN_EXE_master")).arg(file.path()).current_dir(PROGRAMS))
    };
    let servers = std::fs::read_to_string(format!("{PROGRAMS}/five_servers.txt")).expect("the script is there");
    println!("30 virtual seconds of five servers that spin: {:.2} s of CPU time", master(&servers));
    for code in COMPUTATIONS {
        let script = format!("run \"sleep 9\" network=ip\ncluster servers=1\nexec s1 \"python3 -c '{code}'\"\n");
        let alone = median_cpu_seconds(Command::new(&python).args(["-c", code]));
        println!("{code}: {:.2} s of CPU time under master, {alone:.2} s alone", master(&script));
    }
}

/// Returns the user and system time of a command and its descendants.
fn median_cpu_seconds(command: &mut Command) -> f64 {
    const RUNS: usize = 5;
    // These are `cutime` and `cstime` of proc(5), in hundredths of a second.
    let of_children = || {
        let stat = std::fs::read_to_string("/proc/self/stat").expect("Linux");
        let fields = stat.rsplit_once(") ").expect("a name").1.split(' ');
        fields.skip(13).take(2).map(|ticks| ticks.parse::<f64>().expect("a number")).sum::<f64>() / 100.0
    };
    let mut run = |_| {
        let before = of_children();
        assert!(command.output().expect("it starts").status.success());
        of_children() - before
    };
    let mut seconds: Vec<_> = (0..RUNS).map(&mut run).collect();
    seconds.sort_by(f64::total_cmp);
    seconds[RUNS / 2]
}
