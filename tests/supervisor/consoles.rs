//! Tests the consoles of programs with a network: typed lines, their output, and their exits.

use std::fs;
use std::path::Path;

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::project::Project;

/// Each line that is typed at these programs is a shell command.
const SHELLS: &str = "run \"sh shell.sh\" client=\"sh shell.sh\" network=localhost\ncluster servers=2 clients=1\n";
const ONE_SHELL: &str = "run \"sh shell.sh\" network=localhost\ncluster servers=1\n";

fn directory() -> Project {
    let directory = Project::new();
    directory.write("shell.sh", "while read -r line; do eval \"$line\"; done\n");
    directory
}

fn run_in(directory: &Path, options: &[&str], script: &str) -> String {
    golden(&Run::start_in(directory, options, script).end())
}

fn run(options: &[&str], script: &str) -> String {
    run_in(directory().path(), options, script)
}

fn stdout(script: &str) -> String {
    let output = run(&[], script);
    let printed = output.strip_prefix("exit code: 0\nstdout:\n").and_then(|rest| rest.strip_suffix("stderr:\n"));
    printed.unwrap_or_else(|| panic!("{output}")).to_owned()
}

#[needs(ptrace)]
#[test]
fn output_is_in_the_transcript_with_its_node_and_time() {
    let script = r#"
s1: printf 'name? '; read -r name; echo; echo "hello, $name"
s1: Ada   # a comment
c1: echo '#tag' "a # b" >&2; echo; printf '\033[1;31mred\033[0m\r\n' >/dev/stdout
all: (sleep 2; echo late) &
type s2,c1 "echo one # two"
wait 3s
par
s1: echo first
s2: echo second
end
"#;
    assert_output!(run(&["-v"], &format!("{SHELLS}{script}")));
}

#[needs(ptrace)]
#[test]
fn yaml_types_the_same_lines() {
    let lines = format!("{SHELLS}s1: echo \"a\": 'b'\ns1,c1: echo x\n! s2: exit 1\ntype s1 \"echo a # b\"\n");
    let (directory, transcript) = (directory(), run(&["-v"], &lines));
    directory.write("lines.txt", &lines);
    let yaml = directory.run(&["fmt", "--to", "yaml", "lines.txt"], "").stdout;
    let yaml = String::from_utf8(yaml).unwrap();
    assert_output!(yaml);
    assert!(transcript.starts_with("exit code: 0") && transcript.contains("s1: a: b"), "{transcript}");
    let of_yaml = run(&["-v", "--format", "yaml"], &yaml);
    assert_eq!(of_yaml.split("stderr:").next(), transcript.split("stderr:").next());
}

#[needs(ptrace)]
#[test]
fn a_check_sees_the_response_to_the_last_line_and_no_output_that_an_earlier_check_has_seen() {
    let script = r#"
s1: echo one; echo two
expect output s1 contains two
expect output s1 contains one
expect output s1 matches "^one$"
s2: echo three; (sleep 5; echo four) &
expect output s1 contains one
expect not output s1 contains two
s1: printf 'five\n> '
expect output s1 == five
expect output s1 contains FIVE
expect output s2 contains three
expect not output s2 contains four within 4s
expect output s1,s2 contains four within 2s
s2: (sleep 1; echo six; echo seven) &
expect not output s2 contains six within 1min
s1: printf 'a\tb\n\nc \n> '
s2: printf 'a\tb\n\nc\n>'
c1: true
snapshot same of=s1,s2,c1
"#;
    assert_output!(run(&["-v"], &format!("{SHELLS}{script}")));
}

#[needs(ptrace)]
#[test]
fn an_exit_fails_the_run_unless_it_is_expected() {
    let script = "
s1: echo bye; exit 3
s2: sleep 2; kill -9 $$
expect exit s1,s2 within 3s
snapshot exited
expect not output all contains bye
s1: echo nobody
restart s1,s2
s1: echo again; exit 1
restart s1
expect not exit s1 within 1s
expect exit s1 within 1s
c1: exit 0
restart c1
kill c1
expect exit c1
restart c1
stop c1
joinClient c1 s2
c1: sleep 1; exit 2
wait 2s
s2: exit 0
";
    assert_output!(run(&["-v"], &format!("{SHELLS}{script}")));
}

#[needs(ptrace)]
#[test]
fn a_line_that_cannot_be_read_is_reported() {
    let script = "s1: sleep 15\ns1: echo queued\nwait 6s\npause s2\ns2: echo paused\nresume s2\n";
    let no_program = "run \"sh shell.sh\" network=ip\ncluster servers=1 clients=1\ntype c1 \"echo\"\n";
    let outputs = [
        run(&["-v"], &format!("{SHELLS}{script}")),
        run(&[], &format!("{no_program}expect not output c1 contains x\n")),
        run(&[], &format!("{no_program}c1: put a 1\n")),
        run(&[], "cluster servers=1\ntype s1 \"x\"\nexpect output s1 contains x\n"),
        run(&[], &format!("{SHELLS}s3: echo\ns1:\nexpect output s1 has x\n")),
        run(&[], &format!("{no_program}s1: failProces\n")),
        run(&[], "run \"sh shell.sh\" client=\"sh shell.sh\"\ncluster servers=1\ns1: echo\n"),
        run(&["--time", "wall"], "run \"sh shell.sh\" network=ip console=terminal\ncluster servers=1\n"),
    ];
    assert_output!(outputs.join("---\n"));
}

#[needs(ptrace)]
#[test]
fn without_a_terminal_built_in_commands_stay_and_output_is_only_logged() {
    let script = "run \"sh shell.sh\" network=ip\ncluster servers=1\ns1: test -t 1 || echo no terminal\n\
        expect output s1 == \"no terminal\"\nsnapshot a parts=output\ns1: failProcess\nexpect not alive s1\n";
    assert_eq!(stdout(script), "s1: output of 1 line\n  no terminal\n");
}

#[needs(ptrace)]
#[test]
fn each_read_returns_one_line_and_commands_get_no_input() {
    let script = "par\ns1: dd bs=100 count=1 2>/dev/null | wc -l\ns1: a\ns1: echo b\nend\nexec s1 \"wc -c\"\n";
    assert_eq!(stdout(&format!("{ONE_SHELL}{script}")), "s1: 1\ns1: b\n0\n");
}

#[needs(grep, ptrace)]
#[test]
fn the_terminal_has_a_name_a_size_and_settings() {
    let script = "s1: tty; stty size; stty rows 50 -icanon; stty size; stty -a | grep -o -- -icanon; echo $TERM\n\
        s1: test -t 1 | test -t 0 || echo a pipe is none\n";
    let expected = "s1: /dev/tty\ns1: 24 80\ns1: 50 80\ns1: -icanon\ns1: dumb\ns1: a pipe is none\n";
    assert_eq!(stdout(&format!("{ONE_SHELL}{script}")), expected);
}

#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn too_much_output_passes_no_check_by_accident() {
    let script = "run \"sh shell.sh\" network=ip\ncluster servers=1\ns1: echo secret; seq 3000000\nwait 10s\n\
        expect output s1 contains 3000000\nexpect not output s1 contains secret\nsnapshot a parts=output\n";
    let output = run(&[], script);
    assert_eq!(output.matches("more than 1 MiB").count(), 2, "{output}");
    assert!(output.starts_with("exit code: 5"), "{output}");
}

#[needs(ptrace)]
#[test]
fn each_node_has_its_own_copy_of_the_project() {
    let directory = directory();
    for path in ["config/a", ".git/HEAD", "__pycache__/x"] {
        let path = directory.join(path);
        fs::create_dir(path.parent().unwrap()).unwrap();
        fs::write(path, "old\n").unwrap();
    }
    std::os::unix::fs::symlink(directory.join("config/a"), directory.join("link")).unwrap();
    let script = "s1: echo new >>link; touch made\nkill s1\nrestart s1\nexec s1,s2 \"cat config/a .git/HEAD\"\n\
        s1,c1: echo *\nkill s1\ndisk s1 wipe\nrestart s1\ns1: echo *\n";
    let expected = "exit code: 0\nstdout:\ns1: old\ns1: new\ns1: old\ns2: old\ns2: old\ns1: config link made shell.sh\n\
        c1: config link shell.sh\ns1: config link shell.sh\nstderr:\n";
    assert_eq!(run_in(directory.path(), &[], &format!("{SHELLS}{script}")), expected);
    assert_eq!(directory.read("link"), "old\n");

    let inside = "run \"cat a ../shell.sh -\" network=localhost folder={copy}/config\ncluster servers=1\n";
    let output = run_in(directory.path(), &["--out", "config/record"], inside);
    assert!(output.starts_with("exit code: 0\nstdout:\ns1: old\ns1: while read"), "{output}");

    let shared = "run \"sh shell.sh\" network=localhost folder=.\ncluster servers=1\ns1: touch made\n";
    run_in(directory.path(), &[], shared);
    assert!(directory.has("made"));

    fs::File::create(directory.join("large")).unwrap().set_len(101 << 20).unwrap();
    let output = run_in(directory.path(), &[], SHELLS);
    assert!(output.starts_with("exit code: 0\n"), "{output}");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_failure_names_an_exception_in_a_thread_and_a_lost_write() {
    let directory = directory();
    let program = "import threading\nthreading.Thread(target=lambda: {}['key']).start()\nopen('saved', 'w').write('x')\ninput()\n";
    let script = "run \"python3 a.py\" network=localhost\ncluster servers=1\ncrash s1\n";
    fs::create_dir(directory.join("scripts")).unwrap();
    directory.write("scripts/a.txt", script);
    directory.write("a.py", program);
    let exception = "s1 logged an exception: KeyError: 'key' (a.py:2)";
    let output = run_in(directory.path(), &[], &format!("{script}restart s1\nexpect not alive s1\n"));
    assert!(output.contains(exception) && output.contains("the crash of s1 lost the creation of saved"), "{output}");
    let output = run_in(directory.path(), &["test", "--accept"], "");
    assert!(output.starts_with("exit code: 0") && output.contains(exception), "{output}");
    let output = run_in(directory.path(), &["test", "--accept", "--golden", "expectations"], "");
    assert!(output.contains("--golden applies only to new files"), "{output}");
}

/// Checks a program that prints a line, prompts without flushing, and greets what it has read.
fn greets(command: &str, files: &[(&str, &str)]) {
    let directory = directory();
    for (name, text) in files {
        directory.write(name, text);
    }
    let script = format!(
        "run \"{command}\" network=localhost\ncluster servers=1\nexpect output s1 matches \"start\\\\nname\\\\?\" within 30s\n\
         s1: Ada\nexpect output s1 contains \"hello Ada\"\ns1: Bob\nexpect output s1 contains \"hello Bob\"\n"
    );
    let output = run_in(directory.path(), &["-v"], &script);
    assert!(output.starts_with("exit code: 0") && output.contains("s1: name?\n"), "{output}");
}

#[needs(python3, ptrace)]
#[test]
fn python_reads_lines() {
    let program = "print('start')\nwhile True: print('hello', input('name? '))\n";
    for import in sample(2, ["import readline\n", ""]) {
        greets("python3 a.py", &[("a.py", &format!("{import}{program}"))]);
    }
}

#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn c_reads_lines() {
    let program = "#include <stdio.h>\nint main() { char name[9]; puts(\"start\");\n\
        while (printf(\"name? \"), scanf(\"%8s\", name) == 1) printf(\"hello %s\\n\", name); }\n";
    greets("sh -c 'cc a.c && ./a.out'", &[("a.c", program)]);
}

#[needs(node, namespaces, ptrace)]
#[test]
fn node_reads_lines() {
    let program = "const lines = require('readline').createInterface(process.stdin, process.stdout);\n\
        const ask = () => lines.question('name? ', name => { console.log('hello', name); ask(); });\n\
        console.log('start'); ask();\n";
    greets("node a.js", &[("a.js", program)]);
}

#[needs(java, javac, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn java_reads_lines() {
    let program = "class A { public static void main(String[] args) { var in = new java.util.Scanner(System.in);\n\
        System.out.println(\"start\");\n\
        while (true) { System.out.print(\"name? \"); System.out.println(\"hello \" + in.nextLine()); } } }\n";
    greets("java A.java", &[("A.java", program)]);
}

#[needs(ruby, perl, namespaces, ptrace)]
#[test]
fn ruby_and_perl_read_lines() {
    let perl = "print \"start\n\"; while (1) { print 'name? '; print 'hello ' . <STDIN> }\n";
    let ruby = "puts 'start'\nloop { print 'name? '; puts \"hello #{gets}\" }\n";
    for (command, program) in sample(2, [("perl program", perl), ("ruby program", ruby)]) {
        greets(command, &[("program", program)]);
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn the_homework_example_matches_its_golden_files() {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/homework");
    let output = run_in(&example, &["test", "--repeat", "2"], "");
    assert!(output.starts_with("exit code: 0") && output.contains("2 passed"), "{output}");
}
