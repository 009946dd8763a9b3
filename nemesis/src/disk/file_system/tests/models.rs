//! What `ext4` and `strict` must be able to lose, and what neither may tear.

use std::collections::BTreeSet;
use std::fs;

use ordeal_core::DiskModel::{self, Ext4, Strict};

use super::syncs::fail_all_syncs;
use super::{Home, need_python, sandboxed, shell};

/// The contents that `d/f`, at first 8 KiB of `o`, has after `act` and a torn power loss, with some seeds.
fn outcomes(model: DiskModel, act: impl Fn(&Home)) -> BTreeSet<Vec<u8>> {
    let outcome = |seed| {
        let home = Home::with(Some(model), None, |root| {
            fs::create_dir(root.join("d")).unwrap();
            fs::write(root.join("d/f"), [b'o'; 8_192]).unwrap();
        });
        act(&home);
        home.disk.crash(0.5, seed).unwrap();
        fs::read(home.path("d/f")).unwrap()
    };
    (0..12).map(outcome).collect()
}

fn sizes(model: DiskModel, script: &str) -> Vec<usize> {
    let outcomes = outcomes(model, |home| drop(shell(script, &home.path(""))));
    BTreeSet::from_iter(outcomes.iter().map(Vec::len)).into_iter().collect()
}

#[test]
fn on_strict_only_a_sync_of_its_directory_stores_a_name() {
    sandboxed(|| {
        let replace = "echo x >d/new; sync d/new; mv d/new d/f; sync";
        assert_eq!(sizes(Ext4, &format!("{replace} d/f .")), [2]);
        assert_eq!(sizes(Strict, &format!("{replace} d/f .")), [2, 8_192]);
        assert_eq!(sizes(Strict, &format!("{replace} d")), [2]);
    });
}

#[test]
fn on_strict_only_the_directories_of_the_first_start_need_no_sync() {
    sandboxed(|| {
        let home = Home::with(Some(Strict), None, |_| {});
        shell("mkdir -p first/log; touch first/file", &home.path(""));
        home.disk.write_back_directories();
        shell("mkdir later; touch later/file; sync later/file later", &home.path(""));
        home.disk.crash(0.0, 0).unwrap();
        assert_eq!(shell("echo * */*", &home.path("")), "first first/log\n");
    });
}

#[test]
fn a_new_size_is_kept_or_lost_whole() {
    sandboxed(|| {
        for model in [Ext4, Strict] {
            let script = "truncate -s 64K d/f; dd if=/dev/zero of=d/f bs=40K count=1 conv=notrunc";
            assert_eq!(sizes(model, script), [8_192, 65_536]);
        }
    });
}

#[test]
fn a_synchronous_write_that_has_not_returned_tears_at_pages_or_sectors() {
    sandboxed(|| {
        for (model, unit) in [(Ext4, 4_096), (Strict, 512)] {
            let outcomes = outcomes(model, |home| {
                fail_all_syncs(home);
                shell("! dd if=/dev/zero of=d/f bs=8K count=1 conv=notrunc oflag=dsync", &home.path(""));
            });
            assert_eq!(outcomes.iter().flat_map(|it| it.chunk_by(u8::eq)).map(<[u8]>::len).min(), Some(unit));
        }
    });
}

#[test]
fn sync_and_syncfs_store_everything_also_from_mapped_memory() {
    need_python("ctypes, mmap");
    sandboxed(|| {
        for call in ["sync()", "syncfs(f.fileno())"] {
            let home = Home::with(Some(Strict), None, |_| {});
            let script = format!(
                "mkdir d; printf abc >d/f; python3 -c \"import ctypes, mmap; f = open('d/f', 'r+b'); \
                 m = mmap.mmap(f.fileno(), 3); m[0] = 65; ctypes.CDLL(None).{call}; m[1] = 66\""
            );
            home.as_node(|| drop(shell(&script, &home.path(""))));
            home.disk.crash(0.0, 0).unwrap();
            assert_eq!(fs::read_to_string(home.path("d/f")).unwrap(), "Abc", "{call}");
        }
    });
}
