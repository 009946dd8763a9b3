//! Recordings of mounted disks.

use std::fs;
use std::io::Write;

use ordeal_core::DiskModel;

use super::{Home, need_python, sandboxed, shell};
use crate::disk::file_system::{FileCall, Files, Losses, Recorder, Recording, RecordingError, Replay};

#[test]
fn the_calls_of_two_disks_have_one_order() {
    need_python("mmap");
    sandboxed(|| {
        let mut marks = 10..;
        let recorder = Recorder::new(1 << 20, move || marks.next().unwrap());
        let [first, second] = [(); 2].map(|()| Home::with(None, Some(&recorder), |_| {}));
        shell("echo x >a", &first.path(""));
        shell("mkdir d; sync .", &second.path(""));
        let map = "f = open('b', 'r+b'); m = mmap.mmap(f.fileno(), 2); m[0] = 1; m.flush()";
        shell(&format!("mv a b; python3 -c \"import mmap; {map}\""), &first.path(""));
        let mut calls = recorder.finish().unwrap().calls;
        assert!(calls.iter().map(|it| it.mark).eq((10..).take(calls.len())));
        calls.retain(|it| it.name() != "setattr");
        assert_eq!(
            Vec::from_iter(calls.iter().map(|it| format!("{} {it}", it.disk))).join("; "),
            "0 create(a); 0 write(a, 0..2); 1 mkdir(d); 1 fsync(.); 0 rename(a, b); 0 write(b, 0..2); 0 fdatasync(b)"
        );
        assert_eq!(
            calls.iter().position(|it| matches!(it.call, FileCall::Write { is_mapped: true, .. })),
            Some(5)
        );
    });
}

#[test]
fn a_stored_recording_gives_the_files_that_the_disk_had() {
    sandboxed(|| {
        let script = "mkdir -m 700 new; cd new; echo x >a; ln a b; ln -s a link; mkfifo fifo; chmod 400 a; \
            truncate -s 3M sparse; seq 30000 >>sparse; truncate -s 4M sparse; touch \"$(printf '\\377')\"; cd ..";
        let recorder = Recorder::new(1 << 20, || 0);
        let home =
            Home::with(None, Some(&recorder), |root| drop(shell(&format!("{script}; mv new old"), root)));
        shell(script, &home.path(""));
        let json = serde_json::to_string(&recorder.finish().unwrap()).unwrap();
        let recording: Recording = serde_json::from_str(&json).unwrap();
        let mut replay = Replay::new(&recording, DiskModel::Strict);
        replay.advance_to(recording.calls.len());
        assert_eq!(replay.files(&replay.changes().lose(|_| true))[0].digest(), recording.bases[0].digest());
        let files = replay.files(&Losses::default()).remove(0);
        let copy = home.outside("copy");
        files.write_to(&copy).unwrap();
        let list = "(find . -printf '%p %M %n %l\\n'; find . -type f -exec cksum {} +) | sort";
        assert_eq!(shell(list, &copy), shell(list, &home.path("")));
        let mut digest = Files::read(&copy, 1 << 20).unwrap().digest();
        assert_eq!(digest, files.digest());
        for change in ["chmod 600 a", "echo y >a", "cp -p a c; mv c b", "ln -sf b link", "mv b c"] {
            shell(change, &copy.join("new"));
            let before = std::mem::replace(&mut digest, Files::read(&copy, 1 << 20).unwrap().digest());
            assert_ne!(digest, before, "{change}");
        }
    });
}

#[test]
fn a_recording_ends_at_its_limit_and_the_disk_goes_on() {
    sandboxed(|| {
        for (base, written) in [(20_000, 1), (6_000, 6_000)] {
            let recorder = Recorder::new(10_000, || 0);
            let home =
                Home::with(None, Some(&recorder), |root| fs::write(root.join("a"), vec![1; base]).unwrap());
            fs::write(home.path("b"), vec![1; written]).unwrap();
            assert_eq!(recorder.finish().unwrap_err(), RecordingError::TooLarge { bytes_max: 10_000 });
        }
    });
}

#[test]
fn a_damaged_recording_is_refused_or_stays_in_its_folder() {
    sandboxed(|| {
        let recorder = Recorder::new(1 << 20, || 0);
        let home = Home::with(None, Some(&recorder), |_| {});
        shell("ln -s .. link; mkdir a b c", &home.path(""));
        let mut recording = recorder.finish().unwrap();
        let json = serde_json::to_string(&recording).unwrap();
        serde_json::from_str::<Recording>(&json.replace(r#""disk":0"#, r#""disk":1"#)).unwrap_err();
        let link = recording.calls[0].call.file().unwrap();
        for recorded in &mut recording.calls {
            match (&*recorded.path, &mut recorded.call) {
                ("a", FileCall::Names(names)) => names.edits[0].name = "../a".into(),
                ("b", FileCall::Names(names)) => names.edits[0].directory = link,
                _ => {}
            }
        }
        let mut replay = Replay::new(&recording, DiskModel::Ext4);
        replay.advance_to(recording.calls.len());
        replay.files(&Losses::default())[0].write_to(&home.outside("around/copy")).unwrap();
        assert_eq!(shell("echo * copy/*", &home.outside("around")), "copy copy/c copy/link\n");
    });
}

#[test]
fn each_write_is_one_call_however_the_kernel_splits_it() {
    sandboxed(|| {
        let recorder = Recorder::new(u64::MAX, || 0);
        let home = Home::with(None, Some(&recorder), |root| fs::write(root.join("log"), [1; 3_000]).unwrap());
        let mut log = super::append(&home.path("log"));
        let sizes = [3_000, 2_192, 100, 3 << 20];
        sizes.iter().for_each(|size| log.write_all(&vec![2; *size]).unwrap());
        assert_eq!(Vec::from_iter(recorder.finish().unwrap().calls.iter().map(|it| it.data.len())), sizes);
    });
}
