//! Files with random damage.

use super::*;

/// Damages a text in one to four places.
fn damage(rng: &mut Rng, text: &str) -> Vec<u8> {
    const FRAGMENTS: &[&[u8]] = &[
        b"{",
        b"}",
        b"[",
        b"]",
        b"(",
        b")",
        b"\"",
        b"\\",
        b":",
        b",",
        b"#",
        b"#_",
        b"^",
        b"\n",
        b" ",
        b"0",
        b"9",
        b"-",
        b".",
        b"e",
        b"N",
        b"\\u",
        b"\xff",
        b"\x00",
        b"99999999999999999999",
        b"nil",
        b"null",
        b"# queue\n",
        b"INFO ",
        b"=====\n",
        b";",
    ];
    let mut bytes = text.as_bytes().to_vec();
    for _ in 0..rng.between(1, 4) {
        let at = rng.below(bytes.len() as u64 + 1) as usize;
        let piece = FRAGMENTS[rng.below(FRAGMENTS.len() as u64) as usize];
        match rng.below(5) {
            0 => drop(bytes.splice(at..at, piece.iter().copied())),
            1 => drop(bytes.splice(at..(at + piece.len()).min(bytes.len()), piece.iter().copied())),
            2 => drop(bytes.splice(at..(at + 1).min(bytes.len()), [])),
            3 => bytes.truncate(at),
            _ => {
                let to = (at + rng.below(40) as usize).min(bytes.len());
                let copied = bytes[at..to].to_vec();
                drop(bytes.splice(at..at, copied));
            }
        }
    }
    bytes
}

#[test]
#[ignore = "long"]
fn damaged_files_never_panic_and_errors_name_an_existing_line() {
    let samples = samples();
    let mut rng = Rng::new(2026);
    let mut fine = 0;
    let mut refused = 0;
    for _ in 0..300_000 {
        let (format, text) = &samples[rng.below(samples.len() as u64) as usize];
        let bytes = damage(&mut rng, text);
        let format = Some(*format).filter(|_| rng.below(2) == 0);
        let options = ReadOptions { format, independent: rng.below(8) == 0 };
        match read_with(&bytes, &options) {
            Ok((_, ops, _)) => {
                assert!(ops.iter().all(|op| op.ret.is_none_or(|ret| op.call <= ret)));
                fine += 1;
            }
            Err(e) => {
                let lines = 1 + bytes.iter().filter(|b| **b == b'\n').count() as u64;
                assert!((1..=lines).contains(&e.line) && !e.why.is_empty(), "{e}");
                refused += 1;
            }
        }
    }
    assert!(fine > 30_000 && refused > 30_000, "{fine} {refused}");
}

#[test]
#[ignore = "long"]
fn random_bytes_never_panic() {
    let mut rng = Rng::new(3);
    let alphabet = b"{}[]()\":,;#^_\\ \n\t0123456789-+.eEMNnilrwopqueINFO=\xff\xc3\xa9\x28\xb5\x1f\x8b";
    for _ in 0..100_000 {
        let len = rng.below(60) as usize;
        let bytes: Vec<u8> = (0..len).map(|_| alphabet[rng.below(alphabet.len() as u64) as usize]).collect();
        let format = Format::ALL.get(rng.below(12) as usize).copied();
        let _ = read_with(&bytes, &ReadOptions { format, independent: false });
    }
    for magic in [&[0x1f, 0x8b, 8, 0][..], &[0x28, 0xb5, 0x2f, 0xfd], &[0x50, 0x2a, 0x4d, 0x18]] {
        for _ in 0..3_000 {
            let noise: Vec<u8> = (0..rng.below(40)).map(|_| rng.below(256) as u8).collect();
            let _ = read_with(&[magic, &noise].concat(), &ReadOptions::default());
        }
    }
}
