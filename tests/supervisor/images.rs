//! Tests servers that run in container images. `.ci/docker` compares them with a real engine.

use std::process::Output;

use serde_json::{Value, json};
use test_needs::needs;

use crate::support::binary::{Run, golden, stdout_of};
use crate::support::compiler::compiled;
use crate::support::hosts::master_on;
use crate::support::project::Project;
use crate::support::text::assert_in_order;

/// Returns a project with the directory `root`, which has BusyBox, and the user `app`.
fn project_with_root() -> Project {
    let project = Project::with_files(&[
        ("root/etc/passwd", "root:x:0:0::/root:/bin/sh\napp:x:70:71::/db:/bin/sh\n"),
        ("root/etc/group", "root:x:0:\napp:x:71:\n"),
        ("root/db/seed", "seed\n"),
    ]);
    project.shell(
        "mkdir root/bin; cp $(command -v busybox) root/bin
         for name in sh sleep cat echo id ls rm su sync wget httpd chown stat; do ln -s busybox root/bin/$name; done
         for library in $(ldd root/bin/busybox 2>&1 | grep -o '/[^ ]*'); do cp --parents $library root; done",
    );
    project
}

/// Packs `root` as `docker save` would.
fn save(project: &Project, file: &str, config: &Value) {
    let digest = project.shell("tar -cf layer.tar -C root .; sha256sum layer.tar");
    let architecture = if cfg!(target_arch = "x86_64") { "amd64" } else { "arm64" };
    let rootfs = json!({"diff_ids": [format!("sha256:{digest:.64}")]});
    project.write(
        "config.json",
        json!({"os": "linux", "architecture": architecture, "config": config, "rootfs": rootfs}).to_string(),
    );
    project.write("manifest.json", r#"[{"Config": "config.json", "Layers": ["layer.tar"]}]"#);
    project.shell(&format!("tar -cf {file} layer.tar config.json manifest.json"));
}

fn run(project: &Project, arguments: &[&str], script: &str) -> Output {
    project.write("s.txt", script);
    project.master(arguments).env("XDG_CACHE_HOME", project.join("cache")).output().unwrap()
}

#[needs(busybox, tar, namespaces, ptrace)]
#[test]
fn the_settings_of_an_image_apply_unless_the_script_overrides_them() {
    let project = project_with_root();
    let report = "echo $0 $A $HOME $PWD $(id -u):$(id -g) $LANG >/seen; sleep 99";
    let config = json!({"Entrypoint": ["sh", "-c", report], "Cmd": ["{id}"], "Env": ["A=own"], "WorkingDir": "/new", "User": "app"});
    save(&project, "a.tar", &config);
    let script = r#"
        run "" image=a.tar
        cluster service=own servers=1
        run "{name}" image=a.tar env=A=given folder=/db user=0:5
        cluster service=given servers=1
        run "-f -h /db" image=a.tar entrypoint=httpd port=80
        cluster service=web servers=1 clients=1
        wait 1s
        exec own "cat /seen"
        exec given "cat /seen"
        exec own "wget -qO- http://web/seed"
        drive own "sh -c 'wget -qO- --post-data=\"crash web\" $SPLITBRAIN_URL'"
        expect not alive web
        exec c1 "ls a.tar"
    "#;
    let output = stdout_of(&run(&project, &["s.txt"], script));
    assert_in_order(&output, &["{id} own /db /new 70:71\n", "given1 given /root /db 0:5\n", "seed\n", "a.tar\n"]);
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn the_output_of_process_1_is_the_log_of_the_server() {
    let script = r#"
        run "sh -c 'echo first; (echo second >/proc/1/fd/1) >/dev/null; sleep 99'" image=root ready=second
        cluster servers=1
        exec s1 "sh -c 'echo third >/proc/1/fd/2'"
        exec s1 "cat /proc/1/fd/1"
    "#;
    assert_eq!(stdout_of(&run(&project_with_root(), &["s.txt"], script)), "first\nsecond\nthird\n");
}

#[needs(busybox, tar, namespaces, ptrace)]
#[test]
fn a_crash_takes_unsynced_data_from_volumes_and_no_run_changes_the_image() {
    let project = project_with_root();
    project.write("s1.conf", "mine\n");
    save(&project, "a.tar", &json!({"Cmd": ["sleep", "999"], "Volumes": {"/db": {}}}));
    let script = r#"
        run "" image=a.tar volumes="/added {name}.conf:/etc/app.conf"
        cluster servers=1
        exec s1 "sh -c 'cat /etc/app.conf; echo x >/etc/app.conf; rm /bin/wget; echo x >/db/synced; sync'"
        exec s1 "sh -c 'echo x >/db/lost; echo x >/added/lost; rm /db/seed'"
        crash s1
        restart s1
        exec s1 "sh -c 'echo /db/* /added/* /bin/w*; ls {data}/db'"
        kill s1
        disk s1 wipe
        restart s1
        exec s1 "sh -c 'ls /db; cat /etc/app.conf'"
    "#;
    for _ in 0..2 {
        let output = stdout_of(&run(&project, &["s.txt"], script));
        assert_eq!(output, "mine\n/db/seed /db/synced /added/* /bin/w*\nseed\nsynced\nseed\nmine\n");
        assert!(!project.has_temporary());
    }
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn a_volume_inside_another_exists_at_each_start() {
    let script = r#"
        run "sleep 999" image=root volumes="/added /added/a/wal"
        cluster servers=1
        exec s1 "sh -c 'echo x >/added/a/wal/lost; echo /added/*/*/*'"
        crash s1
        restart s1
        exec s1 "sh -c 'echo /added/*/* /added/*/*/*; rm -r /added/a'"
        kill s1
        restart s1
        exec s1 "sh -c 'echo /added/*/*'"
    "#;
    let output = stdout_of(&run(&project_with_root(), &["s.txt"], script));
    assert_eq!(output, "/added/a/wal/lost\n/added/a/wal /added/*/*/*\n/added/a/wal\n");
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn a_wipe_resets_the_root_whatever_volumes_exist() {
    let cases = [
        ("", "kill s1\ndisk s1 wipe"),
        ("", "stop s1\ndisk s1 wipe"),
        ("volumes=/added", "stop s1\ndisk s1 wipe\nexec s1 \"busybox mkdir {data}/added\""),
    ];
    for (volumes, wipe) in cases {
        let append = "exec s1 \"sh -c 'echo $(cat /db/seed); echo row >>/db/seed; echo 1 >{data}/version'\"";
        let script = format!(
            "run \"sleep 999\" image=root {volumes}\ncluster servers=1\n{append}\n{wipe}\nrestart s1\n{append}\n\
             kill s1\nrestart s1\n{append}\n"
        );
        let output = stdout_of(&run(&project_with_root(), &["--deny-warnings", "s.txt"], &script));
        assert_eq!(output, "seed\nseed\nseed row\n", "{script}");
    }
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn a_store_beside_the_data_directory_causes_a_warning_after_a_wipe() {
    let script = r#"
        run "sh -c 'cd {data}; echo 1 >version; cat ../rows; echo row >>../rows; echo up; sleep 99'" image=root ready=up
        cluster servers=1
        kill s1
        disk s1 wipe
        restart s1
    "#;
    let output = golden(&run(&project_with_root(), &["--deny-warnings", "s.txt"], script));
    assert_in_order(&output, &["exit code: 1", "/rows, which it had opened for writing before the wipe"]);
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn a_crash_does_not_pass_if_the_data_is_in_no_volume() {
    let script = r#"
        run "sh -c 'cat /db/state || echo 1 >/db/state; sleep 99'" image=root
        cluster servers=1
        wait 1s
        crash s1
        restart s1
        wait 1s
        expect exec s1 "cat /db/state" == 1
    "#;
    let output = golden(&run(&project_with_root(), &["s.txt"], script));
    assert_in_order(&output, &["exit code: 5", "unsynced data in /db/state", "the option `volumes`"]);
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn an_entrypoint_can_switch_from_root_to_another_user() {
    let script = r#"
        run "sleep 99" image=root
        cluster servers=1
        exec s1 "sh -c 'chown -R app:app /db && su app -c \"id; stat -c %U /db; ! chown 0 /db\"; id -u'"
    "#;
    let output = stdout_of(&run(&project_with_root(), &["s.txt"], script));
    assert_eq!(output, "uid=70(app) gid=71(app) groups=71(app)\napp\nchown: /db: Operation not permitted\n0\n");
}

#[needs(busybox, "cc with libc.a", root, namespaces, ptrace)]
#[test]
fn random_changes_of_ids_have_the_results_of_the_kernel() {
    let project = project_with_root();
    project.install("root/p", &compiled("cc -static tests/supervisor/hosts/credentials.c"));
    let script = "run \"sleep 99\" image=root\ncluster servers=1\nexec s1 \"/p\"\n";
    assert_eq!(stdout_of(&run(&project, &["s.txt"], script)), project.shell("root/p"));
}

#[needs("cc with libc.a", gdb, namespaces, ptrace, fixed_addresses)]
#[test]
fn stacks_and_gdb_work_in_an_image_with_one_file() {
    let project = Project::new();
    project.shell("mkdir root");
    project.install("root/p", &compiled("cc -static -g -w -pthread tests/supervisor/debugger/subject.c"));
    let script = "run \"/p crash\" image=root\ncluster servers=1\nwait 2s\n";
    run(&project, &["s.txt", "--out", "out"], script);
    assert!(project.read("out/nodes/s1/stacks").contains("subject.c:"));
    let arguments = ["debug", "s.txt", "--", "-nx", "-batch", "-ex", "watch slot", "-ex", "reverse-continue"];
    assert_in_order(&golden(&run(&project, &arguments, script)), &["evict", "// clears"]);
    assert_eq!(project.names("root"), ["p"]);
}

#[needs(busybox, cc, namespaces, ptrace)]
#[test]
fn what_cannot_work_is_refused() {
    let project = project_with_root();
    for (host, line, code, reason) in [
        ("plain", r#""""#, 2, "the quoted command is empty"),
        ("plain", "image=root", 2, "for the image's own command"),
        ("plain", r#""sh" volumes=/db"#, 2, "requires `image`"),
        ("plain", r#""sh" image=root folder={copy}"#, 2, "absolute path in the image"),
        ("plain", r#""sh" image=root volumes=a:/b:ro"#, 2, "remove the mode"),
        ("plain", r#""" image=root"#, 4, "it has no command"),
        ("plain", r#""sh" image=root user=other"#, 4, "has no user `other`"),
        ("plain", r#""sh" image=root volumes=named:/db"#, 4, "for an empty volume, write only its path"),
        ("plain", r#""sh" image=root volumes=root/db/seed:/etc/hosts"#, 4, "splitbrain provides it"),
        ("plain", r#""sh" image=root volumes=root/db/seed:/etc"#, 4, "a file cannot replace a directory"),
        ("docker", r#""sh" image=root"#, 4, "docker run --privileged"),
    ] {
        let mut master = master_on(host, project.path());
        master.env("XDG_CACHE_HOME", project.join("cache"));
        let output = golden(&Run::begin(&mut master, format!("run {line}\ncluster servers=1\n")).end());
        assert_in_order(&output, &[&format!("exit code: {code}"), reason]);
    }
}

#[needs(busybox, tar, namespaces, ptrace)]
#[test]
fn an_upgraded_server_runs_the_command_of_its_new_image_on_its_old_volume() {
    let project = project_with_root();
    for version in ["old", "new"] {
        let command = format!("echo {version} >>/db/starts; sync; echo up; sleep 999");
        save(&project, &format!("{version}.tar"), &json!({"Cmd": ["sh", "-c", command], "Volumes": {"/db": {}}}));
    }
    let script = r#"
        run "" image=old.tar ready=up
        upgrade "" image=new.tar
        cluster servers=2
        upgrade s1
        exec s1 "cat /db/starts"
        exec s2 "cat /db/starts"
    "#;
    assert_eq!(stdout_of(&run(&project, &["s.txt"], script)), "old\nnew\nold\n");
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn an_upgrade_that_would_have_no_effect_is_reported() {
    let project = project_with_root();
    let script = r#"
        run "sleep 99" image=root volumes=/db
        cluster service=db servers=1
        kill db1
        run "sleep 99" image=root volumes="/db s.txt:/db/conf"
    "#;
    for (command, message) in [("restart", "in line 5 never started"), ("joinServer", "`/db/conf` is in a volume")] {
        let output = run(&project, &["--deny-warnings", "s.txt"], &format!("{script}{command} db1\n"));
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
    }
}

#[needs(busybox, tar, namespaces, ptrace)]
#[test]
fn stop_sends_the_signal_of_the_image_to_its_main_process_only() {
    let project = project_with_root();
    let entrypoint = r#"
        case $1 in
          server) trap 'echo saved >/db/state; exit 0' USR1; echo up; while :; do sleep 1; done ;;
          exec) exec sh /entry server ;;
          wrapper) sh /entry server; echo ended ;;
          worker) trap : USR1; echo up; /bin/sleep 3 && echo saved >/db/state ;;
        esac
    "#;
    project.write("root/entry", entrypoint);
    save(&project, "a.tar", &json!({"Entrypoint": ["sh", "/entry"], "StopSignal": "SIGUSR1"}));
    let stop = |role: &str, options: &str| {
        let script = format!(
            "run \"{role}\" image=a.tar ready=up\ncluster servers=1\nstop s1 {options}\nexpect exec s1 \"cat /db/state\" == saved\n"
        );
        golden(&run(&project, &["--deny-warnings", "s.txt"], &script))
    };
    for role in ["exec", "worker"] {
        assert_in_order(&stop(role, ""), &["exit code: 0"]);
    }
    assert_in_order(&stop("wrapper", ""), &["exit code: 1", "let it `exec` the server"]);
    assert_in_order(&stop("exec", "signal=WINCH"), &["exit code: 1", "within 10s of SIGWINCH"]);
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn a_lost_installation_is_named_and_can_be_synced() {
    let project = project_with_root();
    let entrypoint =
        "[ -e /db/version ] || { echo 1 >/db/version; echo local >/db/rules; sync; echo remote >>/db/rules; }
                      echo start >>/db/log; cat /etc/edited; echo x >/etc/edited; echo up; exec sleep 999";
    project.write("root/entry", entrypoint);
    let crash = |before: &str| {
        let script = format!(
            "run \"sh /entry\" image=root volumes=/db ready=up\ncluster servers=1\n{before}\n\
             exec s1 \"sh -c 'echo x >/db/recent'\"\ncrash s1\nrestart s1\n! exec s1 \"cat /db/recent\"\n\
             expect exec s1 \"cat /db/rules\" contains remote\n"
        );
        golden(&run(&project, &["--deny-warnings", "s.txt"], &script))
    };
    let lost = [
        "exit code: 1",
        "the crash of s1 lost ",
        "db/rules",
        "read afterwards; it also lost changes to 1 other file",
        "`disk s1 sync`",
    ];
    assert_in_order(&crash("wait 10min"), &lost);
    for before in ["disk s1 sync", "kill s1\ndisk s1 sync\nrestart s1"] {
        assert_in_order(&crash(before), &["exit code: 0"]);
    }
}

/// Like the scripts of public images, it edits the configuration after `initdb`, and syncs none of that.
const FIRST_START: &str = r#"set -e
if [ ! -s /db/main/PG_VERSION ]; then
  initdb --auth trust --no-locale --wal-segsize 1 /db/main
  echo 'host all all all trust' >> /db/main/pg_hba.conf
  echo "listen_addresses = '*'" > /tmp/postgresql.conf
fi
exec postgres -D /db/main -k '' -c config_file=/tmp/postgresql.conf"#;

#[needs(busybox, tar, pg_ctlcluster, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_database_with_a_first_start_script_survives_stop_kill_and_crash() {
    let project = project_with_root();
    project.write("root/start.sh", FIRST_START);
    let programs = project.shell(
        "version=$(ls -d /usr/lib/postgresql/* | tail -n 1); rm root/db/seed; mkdir -m 1777 root/tmp; chmod 777 root/db
         files=\"$version/bin/initdb $version/bin/postgres $version/bin/psql $version/lib/plpgsql.so $version/lib/dict_snowball.so\"
         cp -rL --parents $files /usr/share/postgresql/${version##*/}/*.* /usr/share/postgresql/*/extension/plpgsql* root
         cp -r --parents /usr/share/postgresql/*/timezonesets /usr/share/postgresql/*/tsearch_data /usr/share/zoneinfo/UTC root
         for library in $(ldd $files | grep -o ' /[^ :]*\\|^\t/[^ ]*' | sort -u); do cp --parents $library root; done
         printf %s $version/bin",
    );
    let config = json!({"Cmd": ["sh", "/start.sh"], "Env": [format!("PATH=/bin:{programs}")], "User": "app",
                        "Volumes": {"/db": {}}, "StopSignal": "SIGINT"});
    save(&project, "db.tar", &config);
    let query = |sql: &str| format!("exec db \"psql -h db -Atc '{sql}' postgres\"");
    let script_with = |setup: &str, faults: &[&str]| {
        let mut script =
            format!("run \"\" image=db.tar port=5432 ready=\"ready to accept\"\ncluster service=db servers=1\n{setup}");
        script += &format!("{}\n", query("create table t (n int)"));
        for (earlier, fault) in faults.iter().enumerate() {
            script += &format!("{}\n{fault} db\nrestart db\n", query("insert into t values (1)"));
            script += &format!("expect {} == {}\n", query("select count(*) from t"), earlier + 1);
        }
        golden(&run(&project, &["s.txt", "--deny-warnings"], &script))
    };
    assert_in_order(&script_with("disk db sync\n", &["stop", "kill", "crash"]), &["exit code: 0"]);
    assert_in_order(&script_with("", &["crash"]), &["exit code: 1", "pg_hba.conf", "disk db1 sync"]);
}

#[needs(busybox, namespaces, ptrace)]
#[test]
fn setup_ends_when_the_server_is_ready_although_the_script_does_not_wait_for_that() {
    let project = project_with_root();
    project.write("root/start.sh", "cat /conf; echo $$x >> /conf; sleep 1; echo ready; exec sleep 999");
    let script = r#"
        run "sh start.sh" image=root ready=ready volumes=/db
        cluster service=db servers=1
        kill db
        restart db wait=none
        wait 2s
        exec db "sh -c 'echo late > /db/late'"
        crash db
        restart db
        exec db "cat /db/late"
    "#;
    let output = golden(&run(&project, &["s.txt"], script));
    assert_in_order(&output, &["exit code: 1", "the creation of db/late"]);
    assert!(!output.contains("/conf") && !output.contains("installation"), "{output}");
}
