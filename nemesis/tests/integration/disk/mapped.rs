//! Faults that hit the kernel's write-back of mapped pages.

use super::*;

/// Syncs its file, and then counts in it, with a new mapping each time. It only syncs again if there is a file `sync`.
const COUNTER: &str = r#"exec python3 -c '
import sys; sys.stdout.reconfigure(line_buffering=True, write_through=False)
import errno, mmap, os, time
fd = os.open("data/count", os.O_RDWR | os.O_CREAT, 0o644)
os.ftruncate(fd, 8)
try:
    os.fsync(fd)
    print("recovered", int.from_bytes(os.pread(fd, 8, 0), "big"))
    while True:
        with mmap.mmap(fd, 8) as mapped:
            count = int.from_bytes(mapped, "big") + 1
            mapped[:] = count.to_bytes(8, "big")
            if os.path.exists("sync"): mapped.flush()
        print("acked", count)
        time.sleep(0.001)
except OSError as e:
    print("failed", errno.errorcode[e.errno])
'"#;

#[test]
fn a_failed_write_back_fails_a_sync_but_not_the_next_process() {
    with_bench(1, COUNTER, async |bench| {
        let error = json!({"nodes": [0], "calls": ["write"], "path": null, "errno": "ENOSPC", "chance": 1.0, "seed": 1});
        let crash = json!({"nodes": [0], "call": "write", "path": null, "nth": 1, "power": false, "torn": 0.0, "seed": 1});
        bench.writes_on(0).await;
        for (name, args) in [("disk-error", &error), ("crash-point", &crash)] {
            prove(bench.fault(name), &bench.cluster, args.clone()).await;
            let (acked, starts) = (bench.acked(0), bench.lines_with(0, "recovered"));
            assert!(heal(bench.fault(name), &bench.cluster).await.proved);
            let has_synced = || bench.lines_with(0, "recovered") + bench.lines_with(0, "failed") > starts;
            until("its successor has synced", has_synced).await;
            assert_eq!(bench.lines_with(0, "failed"), 0, "after {name}");
            assert!(bench.last(0, "recovered") >= acked, "{name} has lost a store");
            bench.writes_on(0).await;
        }
        fs::write(bench.home(0).join("sync"), "").unwrap();
        prove(bench.fault("disk-error"), &bench.cluster, error).await;
        until("a sync has reported the error", || bench.lines_with(0, "failed ENOSPC") == 1).await;
        assert!(heal(bench.fault("disk-error"), &bench.cluster).await.proved);
    });
}
