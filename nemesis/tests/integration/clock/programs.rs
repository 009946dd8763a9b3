//! Programs in several languages see a step of their clock.

use super::*;
use ordeal_core::{Nemesis, SetupStage};

#[test]
fn rust_sees_steps() {
    sandboxed(steps_bite_and_heal(&rust("print")));
}

#[test]
fn rust_sees_steps_in_busy_and_short_lived_threads() {
    sandboxed(steps_bite_and_heal(&rust("busy")));
}

#[test]
fn python_sees_steps() {
    sandboxed(async {
        if !Path::new("/usr/bin/python3").exists() {
            ordeal_testing::skip("/usr/bin/python3 is not installed here");
        }
        steps_bite_and_heal(PYTHON).await;
    });
}

#[test]
#[ignore = "long"]
fn java_sees_steps() {
    sandboxed(async {
        if !(Path::new("/usr/bin/java").exists() && Path::new("/usr/bin/javac").exists()) {
            ordeal_testing::skip("no JDK is installed here");
        }
        const SOURCE: &str = "public class Clock { public static void main(String[] a) throws Exception {
            while (true) {
                System.out.println(System.currentTimeMillis() * 1000000 + \" \" + System.nanoTime());
                Thread.sleep(2);
            } } }";
        let script = format!("cat > Clock.java <<'END'\n{SOURCE}\nEND\nexec java -Xmx64m Clock.java");
        steps_bite_and_heal(&script).await;
    });
}

/// Steps the clock of a static program, which prints it, by a minute, and heals that.
async fn a_step_bites_in(program: &Path) {
    let cluster = TestCluster::new(1, &format!("exec {}", program.display()));
    let fault = make("clock-step");
    fault.set_up(&cluster, SetupStage::BeforeStart).await.expect("prepared");
    cluster.start(0).await.expect("started");
    until("it prints", || printed_ms(&cluster, 0).is_some()).await;
    inject(&fault, &cluster, json!({"nodes": [0], "offset_ms": 60_000})).await;
    prints(&cluster, 0, (60_000, 0)).await;
    heal(&fault, &cluster).await;
    prints(&cluster, 0, (0, 0)).await;
}

#[test]
fn static_programs_see_steps() {
    sandboxed(async {
        const SOURCE: &str = "use std::time::*; fn main() { let start = Instant::now(); loop {
            println!(\"{}\", SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos());
            std::thread::sleep(Duration::from_millis(2)); std::hint::black_box(start.elapsed());
        } }";
        let home = tempfile::tempdir().expect("a directory");
        let (source, program) = (home.path().join("clock.rs"), home.path().join("clock"));
        std::fs::write(&source, SOURCE).expect("written");
        let mut rustc = std::process::Command::new("rustc");
        rustc.args(["-C", "target-feature=+crt-static", "-o"]).arg(&program).arg(&source);
        let built = rustc.output();
        if !built.as_ref().is_ok_and(|output| output.status.success()) {
            ordeal_testing::skip(format!("no static program can be built here: {built:?}"));
        }
        a_step_bites_in(&program).await;
    });
}

#[test]
#[ignore = "long"]
fn static_go_programs_see_steps() {
    sandboxed(async {
        const SOURCE: &str =
            "package main; import (\"fmt\"; \"time\"); func main() { start := time.Now(); for {
            fmt.Println(time.Now().UnixNano()); time.Sleep(2 * time.Millisecond); _ = time.Since(start) } }";
        let home = tempfile::tempdir().expect("a directory");
        let (source, program) = (home.path().join("clock.go"), home.path().join("clock"));
        std::fs::write(&source, SOURCE).expect("written");
        let mut go = std::process::Command::new("go");
        go.args(["build", "-o"]).arg(&program).arg(&source).current_dir(home.path());
        go.env("CGO_ENABLED", "0").env("GOCACHE", home.path().join("cache")).env("GO111MODULE", "off");
        let built = go.output();
        if !built.as_ref().is_ok_and(|output| output.status.success()) {
            ordeal_testing::skip(format!("no Go program can be built here: {built:?}"));
        }
        a_step_bites_in(&program).await;
    });
}

#[test]
fn etcd_sees_steps() {
    sandboxed(async {
        if !Path::new("/usr/bin/etcd").exists() {
            ordeal_testing::skip("etcd is not installed here");
        }
        let cluster = TestCluster::started(1, "exec /usr/bin/etcd --data-dir data/etcd");
        let log = || std::fs::read_to_string(cluster.log_file(0, "stderr")).unwrap_or_default();
        until("etcd serves", || log().contains("ready to serve")).await;
        let fault = make("clock-step");
        for offset_ms in [3_600_000, -5_000, -400_000_000] {
            inject(&fault, &cluster, json!({"nodes": "all", "offset_ms": offset_ms})).await;
            heal(&fault, &cluster).await;
        }
        assert!(cluster.init_pid(0).is_some(), "it still runs: {}", log());
    });
}

#[test]
#[ignore = "long"]
fn postgres_and_its_child_processes_see_steps() {
    sandboxed(async {
        let bin = ordeal_testing::need_postgresql().display().to_string();
        // Not in `$TMPDIR`: the path of the socket must be short, and accessible to another user.
        let home = tempfile::tempdir_in("/tmp").expect("a directory");
        // PostgreSQL refuses to run as root, and a rootless sandbox has no other user.
        let chowned = std::os::unix::fs::chown(home.path(), Some(65_534), Some(65_534));
        if chowned.is_err() {
            ordeal_testing::skip("there is no other user here");
        }
        let script = format!(
            "cd {} && as='setpriv --reuid 65534 --regid 65534 --clear-groups' &&
            $as {bin}/initdb -N -D data -U u >&2 &&
            exec $as {bin}/postgres -D data -c listen_addresses= -c unix_socket_directories=$PWD",
            home.path().display()
        );
        let cluster = TestCluster::new(1, &script);
        std::fs::set_permissions(cluster.home.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755))
            .expect("chmod");
        cluster.start(0).await.expect("started");
        let log = || std::fs::read_to_string(cluster.log_file(0, "stderr")).unwrap_or_default();
        let start = Instant::now();
        while !log().contains("ready to accept connections") {
            assert!(start.elapsed() < ordeal_testing::BOUND, "{}", log());
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let fault = make("clock-step");
        // The possible offsets of its clock, in ms, given the times of the query and of the answer.
        let ask = || {
            let now_ms = || now_ns(libc::CLOCK_REALTIME) / 1_000_000;
            let asked_ms = now_ms();
            let output = std::process::Command::new(format!("{bin}/psql"))
                .arg("-h")
                .arg(home.path())
                .args(["-U", "u", "-d", "postgres", "-Atc"])
                .arg("select (extract(epoch from clock_timestamp()) * 1000)::bigint")
                .output()
                .expect("psql runs");
            let out = String::from_utf8_lossy(&output.stdout).trim().to_owned();
            let shown_ms = out.parse::<i64>().unwrap_or_else(|_| panic!("{output:?}"));
            shown_ms - now_ms() - 1..=shown_ms - asked_ms + 1
        };
        let before =
            all_processes(&inject(&fault, &cluster, json!({"nodes": [0], "offset_ms": 60_000})).await);
        assert!(before.len() >= 5, "the postmaster and its helpers: {before:?}");
        let off_ms = ask();
        assert!(
            off_ms.contains(&60_000) && !off_ms.contains(&0),
            "a new back-end inherits the skew: {off_ms:?}"
        );
        heal(&fault, &cluster).await;
        let off_ms = ask();
        assert!(off_ms.contains(&0) && !off_ms.contains(&60_000), "{off_ms:?}");
        home.close().expect("removed");
    });
}
