//! Tests the pages of `master show --html` in a browser: they lead to what went wrong, show what the trace contains, and
//! react to keys and the mouse.

use std::env;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use test_needs::needs;

use crate::support::binary::{Run, kill, master_in};
use crate::support::messages::assert_output;
use crate::support::project::Project;
use crate::support::sampling::staggered;

/// A script with losses, a restart, and a value that would be executed if the page did not escape it.
const SCRIPT: &str = "cluster servers=3 clients=2 protocol=raft\nloss * * 10%\nput c1 a 1\nprintStore s1\n\
    put c2 x </script><script>alert(1)</script>\nput c2 r a\u{202e}b\nkill s2\nput c1 a 2\nwait 1s\nprintStore s3\nrestart s2\n\
    printStore s2\nwait 2s\nget c2 a\nprintStore s2\n";
/// The functions with which the other scripts in `show_page/` operate a page.
const HANDS: &str = include_str!("show_page/hands.js");
const FIRST_SIGHT: &str = include_str!("show_page/first_sight.js");
/// A script that records every error. A browser without a window paints no frames, so `requestAnimationFrame` would
/// never call back.
const ERRORS: &str = "window.errors = [];\n\
    window.requestAnimationFrame = (paint) => setTimeout(paint, 16);\n\
    const note = (event) => errors.push(`${event.message ?? event.reason}`);\n\
    for (const kind of ['error', 'unhandledrejection']) addEventListener(kind, note);\n\
    console.error = window.alert = (text) => errors.push(`${text}`);\n";
/// The time limit for the browser, which needs much less.
const BOUND: Duration = Duration::from_secs(90);

/// A page with its driver, and the check of what the driver records.
struct PageTest {
    page: String,
    check: Box<dyn FnOnce(Value)>,
}

impl PageTest {
    fn new(page: String, check: impl FnOnce(Value) + 'static) -> Self {
        Self { page, check: Box::new(check) }
    }
}

/// Starting a browser takes far longer than driving a page, so these pages are frames in one window.
#[needs("chromium|chromium-browser|google-chrome", namespaces)]
#[test]
fn pages_show_their_runs() {
    let tests = [
        html_report_matches_the_trace,
        a_failed_expectation_is_one_click_from_the_lost_write,
        equal_lost_messages_share_a_link_with_their_times,
        a_stale_read_is_drawn_among_the_operations_on_its_key,
        the_page_opens_with_the_part_that_the_options_choose,
        the_page_opens_on_the_operation_that_why_names,
        two_runs_open_with_their_first_difference_in_the_middle,
        a_queue_is_put_together_from_its_changes,
    ];
    let tests: Vec<_> = staggered(tests, 5, 1).into_iter().map(|prepare| prepare()).collect();
    let folder = Project::new();
    let mut window =
        format!("<!doctype html><pre id=\"result\"></pre><script>{}</script>", include_str!("show_page/frames.js"));
    // Transparent frames have a layout, but take no time to paint.
    window += "<style>iframe { position: fixed; inset: 0; width: 100%; height: 100%; border: 0; opacity: 0 }</style>";
    for (index, test) in tests.iter().enumerate() {
        folder.write(format!("{index}.html"), &test.page);
        window += &format!("<iframe name={index} src={index}.html></iframe>");
    }
    let mut results = result_in_browser(&folder, &window);
    for (index, test) in tests.into_iter().enumerate() {
        let seen = results[index].take();
        assert_eq!(seen["errors"], json!([]), "page {index}: {seen:#}");
        (test.check)(seen);
    }
}

fn html_report_matches_the_trace() -> PageTest {
    let folder = Project::new();
    let path = |name: &str| folder.join(name).to_str().expect("a path in UTF-8").to_owned();
    let recorded = Run::start(&["--in-process", "--out", &path("record")], SCRIPT).end();
    assert!(recorded.status.success(), "{recorded:?}");
    let shown = Run::start(&["show", &path("record"), "--html", &path("run.html")], "").end();
    assert!(shown.status.success(), "{shown:?}");
    let trace = folder.read("record/trace.jsonl");
    let trace: Vec<Value> = trace.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let stores = printed_stores(&trace);

    let moments: Vec<_> = stores.iter().map(|store| (&store.address, &store.server)).collect();
    let driver = format!("const moments = {};\n{}", json!(moments), include_str!("show_page/explore.js"));
    PageTest::new(with_driver(&folder.read("run.html"), &driver), move |seen| assert_report(&seen, &trace, &stores))
}

fn assert_report(seen: &Value, trace: &[Value], stores: &[PrintedStore]) {
    let end = trace.last().expect("an end");
    let answers = trace.iter().filter(|line| line["kind"] == "completed").count();
    let summary = seen["summary"].as_str().expect("a text");
    assert!(summary.starts_with(&format!("{} messages, {} lost, ", end["sent"], end["lost"])), "{summary}, not {end}");
    assert!(end["lost"].as_u64() > Some(0) && summary.contains(&format!(" {answers} answered")), "{summary}");
    let expected: Vec<_> = stores.iter().map(|store| &store.pairs).collect();
    assert_eq!(seen["stores"], json!(expected), "{seen:#}");
    assert_keys_and_mouse(seen);

    // These are the script of the page, and the two that the test has added.
    assert_eq!(seen["scripts"], 3, "a value became a script");
    let found = seen["foundText"].as_str().expect("a text");
    assert!(found.contains("</script><script>alert(1)</script>"), "{found}");
}

/// Returns what a driver sees on the page of a script.
pub fn seen_of(script: &str, options: &[&str], driver: &str) -> Value {
    let seen = result_in_browser(&Project::new(), &page_of(script, options, driver));
    assert_eq!(seen["errors"], json!([]), "{seen:#}");
    seen
}

/// Returns the page of a script, with a driver.
fn page_of(script: &str, options: &[&str], driver: &str) -> String {
    let folder = Project::new();
    folder.write("run.txt", script);
    folder.write("workloads.py", include_str!("../maelstrom/workloads.py"));
    let mut master = master_in(folder.path());
    master.current_dir(folder.path()).args(["show", "run.txt", "--html", "run.html"]).args(options);
    let shown = master.output().expect("the master");
    assert!(String::from_utf8_lossy(&shown.stderr).contains("written: run.html"), "{shown:?}");
    with_driver(&folder.read("run.html"), driver)
}

/// Returns what the page of a failed run shows at first, and after a click on each link of its evidence.
fn first_sight(script: &str, options: &[&str]) -> String {
    lines_of(&seen_of(script, options, FIRST_SIGHT))
}

fn lines_of(seen: &Value) -> String {
    seen["lines"].as_str().expect("a text").replace('\u{a0}', " ")
}

fn a_failed_expectation_is_one_click_from_the_lost_write() -> PageTest {
    let script = "cluster servers=2 clients=2\nput c1 color green\nstabilize\ncut s1 -> s2\nput c1 color <b>red\n\
        expect get c1 color == <b>red\nexpect get c2 color == <b>red\n";
    PageTest::new(page_of(script, &[], FIRST_SIGHT), |seen| {
        assert_output!(lines_of(&seen));
    })
}

fn a_stale_read_is_drawn_among_the_operations_on_its_key() -> PageTest {
    let script = include_str!("../planted/raft-reads-by-old-heartbeats.txt");
    PageTest::new(page_of(script, &["--plant", "raft-reads-by-old-heartbeats"], FIRST_SIGHT), |seen| {
        assert_output!(lines_of(&seen));
    })
}

#[needs("chromium|chromium-browser|google-chrome", namespaces)]
#[test]
#[ignore = "slow"]
fn the_page_opens_on_a_read_and_the_write_that_it_missed_with_labels_off_the_lines() {
    let filler = "put c1 other 1\n".repeat(20);
    let script = format!(
        "cluster servers=3 clients=3\npartition s1 c1 | s2 s3 c2 c3\nput c1 color red\n{filler}expect get c2 color == red\n"
    );
    let seen = seen_of(&script, &[], include_str!("show_page/labels.js"));
    for axis in ["across", "down"] {
        let written = seen[axis]["all"].as_str().expect("a text");
        assert!(written.contains("@s1 put color red") && written.contains("✗ @s2 get color"), "{axis}: {written}");
        assert_eq!(seen[axis]["misplaced"], json!([]), "{axis}");
    }
}

const LOST_ELEMENTS: &str = "run \"python3 workloads.py broadcast never-retries\"\nnodes 3\n\
    workload broadcast rate=40 time=4s\nwait 500ms\nisolate n2\nwait 150ms\nheal\n";

#[needs(python3, "chromium|chromium-browser|google-chrome", namespaces)]
#[test]
#[ignore = "slow"]
fn lost_elements_are_a_grid_with_the_messages_that_carried_them() {
    let seen = first_sight(LOST_ELEMENTS, &[]);
    assert_output!(seen);
}

#[needs(python3, "chromium|chromium-browser|google-chrome", namespaces)]
#[test]
#[ignore = "slow"]
fn transactions_without_an_order_are_a_cycle() {
    let script = "run \"python3 workloads.py txn-rw-register answers-locally\"\nnodes 2\nworkload txn-rw-register rate=10 time=1s\n";
    let seen = first_sight(script, &[]);
    assert_output!(seen);
}

#[needs(python3, "chromium|chromium-browser|google-chrome", namespaces)]
#[test]
#[ignore = "slow"]
fn a_cycle_that_depends_on_the_order_of_two_writes_is_drawn_for_both_orders() {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/diagram/show_page/last_write_wins.py");
    let script = format!(
        "run \"python3 '{program}'\"\nnodes 2\nworkload txn-rw-register rate=20 time=4s model=serializable\n\
         wait 1s\npartition n0 | n1\nwait 1s\nheal\n"
    );
    let seen = seen_of(&script, &[], include_str!("show_page/cycles.js"));
    let lines = seen["lines"].as_str().expect("a text").replace(program, "last_write_wins.py");
    assert_output!(lines.replace('\u{a0}', " "));
}

fn equal_lost_messages_share_a_link_with_their_times() -> PageTest {
    let driver =
        "drive((seen) => { seen.lost = all('#evidence .lost').map((row) => row.innerText.replace(/\\s/g, ' ')); });";
    let page = page_of("cluster servers=1 clients=1\ncut c1 s1\nmust put c1 a 1\n", &[], driver);
    PageTest::new(page, |seen| {
        assert_eq!(seen["lost"], json!(["c1 → s1 write a 1, lost: cut 34 times, from 0.000 s to 9.900 s"]));
    })
}

/// The run has the elements 6 and 60 to 69, and messages with the number 6.
#[needs("chromium|chromium-browser|google-chrome", python3, namespaces)]
#[test]
#[ignore = "slow"]
fn a_number_is_found_where_it_is_a_value() {
    let driver = "drive(async (seen) => { seen.found = await matchesOf('pass_on 6'); });";
    let seen = seen_of(LOST_ELEMENTS, &[], driver);
    let found = seen["found"].as_array().expect("a list");
    assert!(found.len() >= 2, "{seen:#}");
    assert!(found.iter().all(|text| text.as_str().is_some_and(|text| text.ends_with(" pass_on item=6 6"))), "{seen:#}");
}

const THREE_OPERATIONS: &str = "cluster servers=2 clients=2\nput c1 a 1\nwait 1s\nput c2 b 2\nwait 1s\nget c1 b\n";

fn the_page_opens_on_the_operation_that_why_names() -> PageTest {
    let driver = "drive((seen) => { seen.chosen = text('#event h3'); });";
    let page = page_of(THREE_OPERATIONS, &["--why", "get c1 b"], driver);
    PageTest::new(page, |seen| assert_eq!(seen["chosen"], "c1 get b → 2"))
}

fn a_queue_is_put_together_from_its_changes() -> PageTest {
    let script = "cluster servers=3 clients=2 protocol=raft\nnominate s1\njoinClient c2 s1\nput c1 a 0\ncut s1 s2,s3\n\
        async x = put c1 a 1\nwait 5ms\nasync y = put c2 b 2\nwait 5ms\n";
    let driver = "drive((seen) => { seen.queues = run.histories[0].queue.values; });";
    let queue = json!(["put a 1 client=c1 request=2", "put b 2 client=c2 request=1"]);
    PageTest::new(page_of(script, &[], driver), move |seen| {
        assert!(seen["queues"].as_array().is_some_and(|queues| queues.contains(&queue)), "{seen}");
    })
}

fn the_page_opens_with_the_part_that_the_options_choose() -> PageTest {
    let driver = "drive((seen) => Object.assign(seen, { range: text('#range'), \
        hidden: all('#types input, #nodes input').filter((box) => !box.checked).map((box) => box.parentNode.textContent.trim()) }));";
    let page = page_of(THREE_OPERATIONS, &["--around", "put c2 b", "--node", "s2,c2", "--type", "write"], driver);
    PageTest::new(page, |part| {
        assert_eq!(part["hidden"], json!(["read 1", "read_ok 1", "write_ok 2", "s1 server", "c1 client"]));
        assert!(
            part["range"].as_str().is_some_and(|range| range.starts_with("1.002") && range.ends_with(": 1 message")),
            "{part}"
        );
    })
}

#[needs("chromium|chromium-browser|google-chrome", namespaces)]
#[test]
#[ignore = "slow"]
fn the_page_says_how_many_nodes_are_out_of_sight() {
    let driver = "drive(async (seen) => { seen.before = text('#more'); element('#more').click(); await settle(); seen.after = text('#more'); });";
    let fitting = seen_of("cluster servers=20 clients=5\n", &[], driver);
    assert_eq!(fitting["before"], "");
    let many = seen_of("cluster servers=40 clients=5\n", &[], driver);
    assert!(
        many["before"].as_str().is_some_and(|text| text.starts_with('↓') && text.ends_with(" nodes below")),
        "{many}"
    );
    assert!(
        many["after"].as_str().is_some_and(|text| text.starts_with('↑') && text.ends_with(" nodes above")),
        "{many}"
    );
}

fn two_runs_open_with_their_first_difference_in_the_middle() -> PageTest {
    let script = "protocol raft\ncluster servers=3 clients=1\nnominate s1\nput c1 a 1\nput c1 a 2\nput c1 a 3\nloss * * 30%\n\
        put c1 a 4\nput c1 a 5\nput c1 a 6\nput c1 a 7\n";
    let driver = "addEventListener('load', () => setTimeout(() => dispatchEvent(new Event('drawn')), 400));\n\
        drive((seen) => { seen.place = element('#first').getBoundingClientRect().top / innerHeight; });";
    let page = page_of(script, &["--seed", "1,2"], driver);
    PageTest::new(page, |seen| {
        assert!(seen["place"].as_f64().is_some_and(|place| (0.35..0.65).contains(&place)), "{seen}");
    })
}

fn assert_keys_and_mouse(seen: &Value) {
    // `0.331 s to 1.2 s: 40 messages`
    let range = |key: &str| {
        let text = seen["ranges"][key].as_str().unwrap_or_else(|| panic!("no {key}: {seen:#}"));
        let times = text.split_once(':').and_then(|(times, _)| times.split_once(" to "));
        let (from, to) = times.unwrap_or_else(|| panic!("{text} is no range"));
        let seconds = |time: &str| time.trim_end_matches("\u{a0}s").parse::<f64>().expect("seconds");
        (seconds(from), seconds(to))
    };
    let (all, nearer, later) = (range("0"), range("+"), range("ArrowRight"));
    assert!(all.0 < nearer.0 && nearer.1 < all.1, "+ shows less: {seen:#}");
    assert!(nearer.0 < later.0 && nearer.1 < later.1, "the arrow goes on: {seen:#}");
    let (begin, end, wheel) = (range("Home"), range("End"), range("wheel"));
    assert!(begin.0 <= all.0 && begin.1 < all.1, "Home shows the beginning: {seen:#}");
    assert!(end.0 > all.0 && end.1 >= all.1, "End shows the end: {seen:#}");
    assert!(wheel.1 - wheel.0 < all.1 - all.0, "the wheel zooms: {seen:#}");
    assert!(range("overview").0 > range("zoomed").1, "the frame of the overview is dragged: {seen:#}");
    assert_eq!(seen["clicked"], seen["hovered"], "a click chooses what the mouse points at");
    assert!(seen["address"].as_str().is_some_and(|address| address.starts_with("#t=")), "{seen:#}");
    for what in ["isNothingChosen", "isNextAnother", "isPreviousFirst"] {
        assert_eq!(seen[what], true, "{what}: {seen:#}");
    }
    assert!(seen["found"].as_str().is_some_and(|found| found.starts_with("1 of ")), "{seen:#}");
    assert!(seen["listed"].as_u64() > Some(10), "events are listed: {seen:#}");
}

/// The output of a `printStore`, and its time.
struct PrintedStore {
    /// The time, as an address within the page.
    address: String,
    server: String,
    /// The lines of the output, such as `a:1`.
    pairs: Vec<String>,
}

fn printed_stores(trace: &[Value]) -> Vec<PrintedStore> {
    let text = |line: &Value| line["text"].as_str().unwrap_or_default().to_owned();
    let mut stores = Vec::new();
    for (place, line) in trace.iter().enumerate().filter(|(_, line)| line["kind"] == "command") {
        let Some(server) = text(line).strip_prefix("printStore ").map(str::to_owned) else { continue };
        let seconds = line["at"].as_f64().expect("a time") / 1e6;
        let printed = trace[place + 1..].iter().take_while(|line| line["kind"] == "printed");
        // The page escapes invisible characters.
        let pairs = printed.map(|line| text(line).replace('\u{202e}', "\\u{202e}")).collect();
        stores.push(PrintedStore { address: format!("#t={seconds}&event={}", line["event"]), server, pairs });
    }
    assert!(stores.len() >= 3 && stores.iter().any(|store| store.pairs.len() > 2), "the script prints stores");
    stores
}

/// Adds a script that operates a page, and one that records its errors.
fn with_driver(page: &str, driver: &str) -> String {
    let page = page.replacen("<style>", &format!("<script>{ERRORS}</script><style>"), 1);
    let (before, after) = page.rsplit_once("</body>").expect("a page has a body");
    format!("{before}<script>{{\n{HANDS}\n{driver}\n}}</script></body>{after}")
}

/// Saves a page in a directory and opens it. Returns the JSON that its scripts write into the element `result`.
fn result_in_browser(folder: &Project, page: &str) -> Value {
    folder.write("driven.html", page);
    let page = folder.join("driven.html");
    let mut command = Command::new(browser());
    command.args([
        "--headless",
        "--disable-gpu",
        "--disable-software-rasterizer",
        "--disable-quic",
        "--no-first-run",
        "--disable-background-networking",
    ]);
    command.args(["--disable-component-update", "--disable-sync", "--window-size=1280,800"]);
    command.args(["--disable-extensions", "--disable-component-extensions-with-background-pages"]);
    // The browser would start further processes for parts of its own window, and for a next page.
    command
        .arg("--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,SpareRendererForSitePerProcess");
    command.args(["--virtual-time-budget=60000", "--dump-dom"]);
    let is_root = fs::metadata(folder).expect("our own folder").uid() == 0;
    command.args(is_root.then_some("--no-sandbox"));
    command
        .arg(format!("--user-data-dir={}", folder.join("browser").display()))
        .arg(format!("file://{}", page.display()));
    let child = command.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let child = child.expect("the browser starts");
    let group = i32::try_from(child.id()).expect("a process id");
    let (tell, told) = channel();
    thread::spawn(move || tell.send(child.wait_with_output()));
    let Ok(output) = told.recv_timeout(BOUND) else {
        kill(-group, "KILL");
        panic!("the browser has not ended within {BOUND:?}");
    };
    let output = output.expect("the browser is our child");
    let text = String::from_utf8_lossy(&output.stdout);
    let result = text.split_once("<pre id=\"result\">").and_then(|(_, rest)| rest.split_once("</pre>"));
    let (result, _) = result.unwrap_or_else(|| panic!("no result: {}", String::from_utf8_lossy(&output.stderr)));
    let result = result.replace("&lt;", "<").replace("&gt;", ">").replace("&nbsp;", "\u{a0}").replace("&amp;", "&");
    serde_json::from_str(&result).expect("the driver writes JSON")
}

/// Finds a Chromium on `PATH`.
fn browser() -> PathBuf {
    let folders: Vec<_> = env::split_paths(&env::var_os("PATH").unwrap_or_default()).collect();
    let names = ["chromium", "chromium-browser", "google-chrome"];
    let mut files = names.iter().flat_map(|name| folders.iter().map(move |folder| folder.join(name)));
    files.find(|file| file.is_file()).expect("a Chromium is on PATH")
}

#[needs(namespaces, ptrace, "chromium|chromium-browser|google-chrome")]
#[test]
#[ignore = "slow"]
fn a_stall_is_listed_among_the_causes_and_the_end_of_a_fault_is_not() {
    let script = "run \"sh -c 'echo up; exec sleep 1000'\" network=ip threads=scripted\n\
        stall s1 for 12ms at \"syscall write\"\ncluster servers=1\nwait 20ms\ndisk s1 slow 5ms\nwait 1ms\ndisk s1 heal\n\
        expect exec s1 \"echo 1\" == 2\n";
    let seen = first_sight(script, &[]);
    assert!(seen.contains("at nodes") && seen.contains("held for 12 ms") && !seen.contains("disk heal"), "{seen}");
}
