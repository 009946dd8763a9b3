use std::fs;

use toml::Table;

use super::*;

/// Imports a Compose file, beside which are these files.
fn imported(yaml: &str, files: &[(&str, &str)]) -> Result<Imported, String> {
    let files: Vec<_> = files.iter().map(|(name, text)| (*name, text.as_bytes())).collect();
    imported_bytes(yaml.as_bytes(), &files, &mut Secrets::default())
}

fn imported_bytes(yaml: &[u8], files: &[(&str, &[u8])], secrets: &mut Secrets) -> Result<Imported, String> {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("My App");
    fs::create_dir(&folder).unwrap();
    for (name, text) in files.iter().chain(&[("compose.yaml", yaml)]) {
        fs::write(folder.join(name), text).unwrap();
    }
    let variables = [("OUTER".to_owned(), "outer".to_owned())].into();
    import_with(
        &folder,
        &[folder.join("compose.yaml")],
        &Selection::default(),
        Some(&folder.join("mine")),
        variables,
        secrets,
    )
}

fn assert_roles(imported: &Imported, expected: &str) {
    let mut manifest: Table = toml::from_str(&imported.manifest).unwrap();
    // Every role has the names of its containers and networks.
    for (_, role) in manifest["roles"].as_table_mut().unwrap() {
        let service = role["service"].as_table_mut().unwrap();
        service.remove("container").unwrap();
        service.remove("networks").unwrap();
        if service.is_empty() {
            role.as_table_mut().unwrap().remove("service");
        }
    }
    assert_eq!(
        manifest["roles"].as_table(),
        Some(&toml::from_str(expected).unwrap()),
        "{}",
        imported.manifest
    );
}

#[test]
fn services_become_roles() {
    let yaml = r#"
x-base: &base
  image: "app:${TAG:-1}"
  restart: unless-stopped
services:
  Web_1:
    <<: *base
    restart: on-failure:3
    container_name: front
    entrypoint: sh -c
    command: ["echo $${name} {{port}} \"it's\""]
    env_file: [app.env, {path: absent.env, required: false}]
    environment: [B=2, OUTER, ABSENT, "C=$OUTER $FILE"]
    ports: ["127.0.0.1:80:8080", "53:53/udp", {target: 9090, published: 90}]
    depends_on: {primary: {condition: service_healthy}, schema: {condition: service_completed_successfully}}
    volumes: [/cache, "certs:/certs:ro", {type: bind, source: app.env, target: /app.env, read_only: true}]
    secrets: [token, {source: key, target: k}]
    deploy: {replicas: 2}
  primary:
    image: db
    user: "70:70"
    hostname: db.local
    stop_signal: int
    environment: {V: 1.10, ON: yes, N: 010}
    volumes: ["data:/data:z"]
    networks: {default: {aliases: [store]}}
    healthcheck:
      test: [
        CMD, ping,
      ]
  schema:
    <<: *base
    volumes: ["certs:/out"]
  debug: {image: x, profiles: [debug], network_mode: host}
secrets: {token: {environment: OUTER}, key: {file: app.env}}
"#;
    let files = [("app.env", "A=1\nB=1"), (".env", "FILE=file\nOUTER=hidden")];
    let imported = imported(&yaml.replace('\n', "\r\n"), &files).unwrap();
    let expected = r#"
[web1]
image = "app:1"
count = 2
aliases = ["Web_1", "front"]
after = ["serviceprimary", "schema"]
program = "sh"
args = ["-c", "echo ${{name}} {{{port}}} \"it's\""]
restart = "on-failure"
port = 8080
publish = ["80:8080", "90:9090"]
service = { needs-port = true, ports = [8080, 9090], serves-dns = true }
volumes = ["/cache", "certs:/certs:ro,shared", "./app.env:/app.env:ro", "./app.env:/run/secrets/k:ro"]
env = { A = "1", B = "2", C = "outer file", OUTER = "outer" }
texts = { "/run/secrets/token" = "outer" }
[serviceprimary]
image = "db"
aliases = ["primary", "db.local", "store"]
user = "70:70"
hostname = "db.local"
stop-signal = "SIGINT"
health = ["ping"]
service = { needs-health = true }
volumes = ["data:/data"]
env = { V = "1.10", ON = "yes", N = "010" }
[schema]
image = "app:1"
once = true
restart = "always"
volumes = ["certs:/out:shared"]
"#;
    assert_roles(&imported, expected);
    assert!(imported.manifest.contains("name = \"mine\"\nfolder = \"..\"\nworkload = \"command\""));
}

#[test]
fn mounts_and_limits_are_read_in_all_their_forms() {
    let yaml = "
services:
  a:
    image: a
    read_only: true
    tmpfs: /run:size=1m
    volumes: [{type: tmpfs, target: /tmp}, './docker.sock:/s', './new:/new:ro', 'v:/v']
    configs: [{source: c, mode: 0755}, {source: c, target: /d, mode: 288}, {source: c, target: /e, mode: '440'}]
    ulimits: {nofile: {soft: 1, hard: 2}, memlock: -1, nproc: 5}
    deploy: {resources: {limits: {memory: 1.5K}}}
    healthcheck: {interval: 1m, start_period: 1s}
    cap_add: [IPC_LOCK]
configs: {c: {content: x}}
volumes: {v: {driver_opts: {type: tmpfs}}}
";
    let expected = r#"
[a]
image = "a"
volumes = ["./new:/new:ro,optional", "v:/v"]
texts = { "/c" = "x", "/d" = "x", "/e" = "x" }
[a.service]
read-only = true
tmpfs = ["/run", "/tmp"]
modes = { "/c" = 0o755, "/d" = 0o440, "/e" = 0o440 }
ulimits = { nofile = [1, 2], memlock = [-1, -1] }
memory-bytes = 1536
first-check-ms = 5000
lacks = ["engine", "privileges", "volume-options"]
"#;
    assert_roles(&imported(yaml, &[]).unwrap(), expected);
}

#[test]
fn every_ignored_key_is_named() {
    let yaml = "
version: '3'
x-anchors: 1
services:
  a: {image: $NONE-a, labels: [x], enviroment: [A=1], healthcheck: {timeout: 1s, start_period: 1m30s}, networks: [m, n]}
  b: {build: {context: b, target: t, args: [OUTER], ulimits: {k: 1}}, labels: [y], deploy: {resources: {}}}
volumes: {v: {driver: nfs}}
";
    let Imported { notes, builds, manifest, .. } = imported(yaml, &[]).unwrap();
    for part in [
        "`version`",
        "`labels` of a, b",
        "(did you mean `environment`?): `enviroment` of a",
        "`healthcheck.timeout` of a",
        "`networks`",
        "`build.ulimits` of b",
        "`deploy.resources` of b",
        "`volumes.driver`",
        "so are empty: NONE",
    ] {
        assert!(
            notes.iter().any(|note| note.contains(part) && manifest.contains(note)),
            "{part}: {notes:#?}"
        );
    }
    assert!(
        builds[0].starts_with("docker build -t myapp-b --target t --build-arg 'OUTER=outer' '/"),
        "{builds:?}"
    );
    assert!(manifest.contains("ready-timeout = \"90s\""));
}

#[test]
fn what_cannot_work_is_refused_with_the_reason() {
    for (service, reason) in [
        ("network_mode: host", "the service a: `network_mode` cannot work: each node"),
        ("use_api_socket: true", "no container engine"),
        ("tmpfs: run", "must be an absolute path"),
        ("volumes: ['/sys:/host']", "add `:ro`"),
        ("volumes: ['$NONE:/data']", "so are empty: NONE"),
        ("volumes: ['data:data']", "must be absolute"),
        ("extends: b", "the service a: it extends `b`"),
        ("extends: a", "leads in a circle"),
        ("extends: {file: compose.yaml, service: a}", "leads in a circle"),
        ("extends: {file: none.yaml, service: a}", "the service a: none.yaml: No such file"),
        ("extends: {file: 'oci://base', service: a}", "fetches no files"),
        ("extends: {file: compose.yaml}", "needs a `service`"),
        ("env_file: [{path: a, format: json}]", "no format `json`"),
        ("depends_on: [bb]", "depends on `bb`, which is not a service"),
        ("depends_on: [a]", "wait for one another"),
        ("networks: {n: {ipv4_address: 10.0.0.2}}, command: ping 10.0.0.2", "fixed address 10.0.0.2"),
        ("secrets: [s]", "not among the `secrets`"),
        ("env_file: none.env", "none.env: No such file"),
        ("command: echo 'a", "closing quote"),
        ("extra_hosts: [db]", "needs a name and an address"),
        ("ports: [http]", "not a port"),
        ("restart: sometimes", "`restart` must be"),
        ("user: '${U:?who}'", "services: a: user: the variable U is required (who)"),
        ("image: twice", "line 2: the key `image` appears twice"),
        ("x-ordeal: {client_s: true}", "unknown field `client_s`"),
    ] {
        let why = imported(&format!("services:\n  a: {{image: a, {service}}}"), &[]).unwrap_err();
        assert!(why.contains(reason), "{service}: {why}");
    }
}

#[test]
fn a_malformed_file_is_refused_with_the_reason() {
    let levels = (1..30).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}, *a{0}]\n", n - 1));
    let nested = (1..200).map(|n| format!("a{n}: &a{n} [*a{}]\n", n - 1));
    for (yaml, reason) in [
        (String::new(), "no `services`"),
        ("- a".to_owned(), "expected a mapping"),
        ("services:\n\ta: b".to_owned(), "line 2: this is not YAML"),
        ("services: [a]".to_owned(), "`services` must be a mapping"),
        ("a: [1]\n---\na: 2".to_owned(), "`a` must be a list"),
        ("a: 1\n---\n".repeat(2_000), "over 1000 documents"),
        ("!reset {}".to_owned(), "expected a mapping"),
        ("include: [./compose.yaml]".to_owned(), "compose.yaml includes itself"),
        ("include: [{env_file: a}]".to_owned(), "needs a `path`"),
        ("a: &a [*a]".to_owned(), "line 1"),
        ("[".repeat(100_000), "line 1"),
        (format!("a0: &a0 x\n{}", levels.collect::<String>()), "too large"),
        (format!("a0: &a0 x\n{}", nested.collect::<String>()), "too deeply nested"),
    ] {
        let why = imported(&yaml, &[]).unwrap_err();
        assert!(why.contains(reason), "{yaml:.40}: {why}");
    }
}

#[test]
fn jobs_are_guessed_and_peers_start_together() {
    let yaml = "
services:
  m1: &member {image: m, healthcheck: {test: quorum}}
  m2: {<<: *member, depends_on: [m1]}
  db-init: {image: j, depends_on: [m1]}
  seeder: {image: k, x-ordeal: {once: false}}
  seed: &ring {image: '$COMPOSE_PROJECT_NAME-ring', entrypoint: [''], command: run, stop_signal: 9}
  other: *ring
";
    let expected = r#"
m1 = { image = "m", health = ["/bin/sh", "-c", "quorum"] }
m2 = { image = "m", health = ["/bin/sh", "-c", "quorum"] }
dbinit = { image = "j", aliases = ["db-init"], after = ["m1"], service = { job = true } }
seeder = { image = "k", once = false, service = { job = false } }
seed = { image = "myapp-ring", program = "run", stop-signal = "SIGKILL" }
other = { image = "myapp-ring", program = "run", stop-signal = "SIGKILL" }
"#;
    assert_roles(&imported(yaml, &[]).unwrap(), expected);
}

const SERVICE: &str = "services:\n  a:\n    image: a\n";

fn lines(count: usize, line: impl Fn(usize) -> String) -> String {
    (0..count).map(|number| line(number) + "\n").collect()
}

#[test]
#[ignore = "long"]
fn what_multiplies_is_refused_at_its_limit() {
    // V16 has 1 MiB.
    let doubled = "V0=0123456789abcdef\n".to_owned() + &lines(16, |n| format!("V{}=$V{n}$V{n}", n + 1));
    let services = |key: &str| SERVICE.to_owned() + &lines(90, |n| format!("  s{n}: {{image: a, {key}}}"));
    let many = |item: &str| format!("[{}]", format!("{item}, ").repeat(3_000));
    let nested =
        format!("x-0: &text {}\nx-1: {}*text{}\n", "x".repeat(1 << 20), "&a [".repeat(50), "]".repeat(50));
    for (yaml, env, reason) in [
        (SERVICE.to_owned(), lines(3_000, |n| format!("W{n}=$V16")), "32 MiB"),
        (SERVICE.to_owned(), lines(3_000, |_| "V16".to_owned()), "32 MiB"),
        (format!("x-a: {}\n{SERVICE}", many("$V16")), String::new(), "32 MiB"),
        (format!("x-a: {}\n{SERVICE}", many("'${A:-${B:-$V16}}'")), String::new(), "32 MiB"),
        (services("environment: [V16]"), String::new(), "32 MiB"),
        (services("secrets: [s]") + "secrets: {s: {environment: V16}}", String::new(), "32 MiB"),
        (services("configs: [c]") + "configs: {c: {content: $V16}}", String::new(), "32 MiB"),
        (
            format!("{SERVICE}    command: $V16\n{}", lines(3_000, |n| format!("  s{n}: {{extends: a}}"))),
            String::new(),
            "the files are too large",
        ),
        (nested + SERVICE, String::new(), "anchors are too large"),
        (
            "services:\n".to_owned() + &lines(2_000, |n| format!("  s{n}: {{image: a}}")),
            String::new(),
            "over 100 services",
        ),
    ] {
        let why = imported(&yaml, &[(".env", &(doubled.clone() + &env))]).unwrap_err();
        assert!(why.contains(reason), "{yaml:.60}: {why:.300}");
    }
    let last = format!("{SERVICE}    command: $N19999");
    let long = imported(&last, &[(".env", &lines(20_000, |n| format!("N{n}=v{n}")))]).unwrap();
    assert!(long.manifest.contains("v19999"));
}

#[test]
fn files_are_read_however_they_were_saved() {
    let yaml = format!("{SERVICE}    command: |\n      é $A\n      $B\n    env_file: .env\n");
    let env = "# A comment\nA=1\nB=\"2\n3\"\n";
    let expected = imported(&yaml, &[(".env", env)]).unwrap().manifest;
    let utf16 = |text: String| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let encodings: [&dyn Fn(String) -> Vec<u8>; 3] =
        [&String::into_bytes, &|text| format!("\u{feff}{text}").into_bytes(), &utf16];
    for (encode, end) in encodings.iter().flat_map(|encode| ["\n", "\r\n", "\r"].map(|end| (encode, end))) {
        let [yaml, env] = [&yaml, env].map(|text| encode(text.replace('\n', end)));
        let read = imported_bytes(&yaml, &[(".env", &env)], &mut Secrets::default());
        assert_eq!(read.unwrap().manifest, expected);
    }
}

#[test]
fn an_invisible_character_is_named() {
    for (yaml, env, reason) in [
        ("services:\n  a:\n    image:\u{a0}a", "", "line 3: column 11 has a no-break space"),
        ("services:\n\u{a0} a:\n    image: a", "", "line 2: column 1 has a no-break space"),
        ("services:\n  a:\n    image: a\u{200b}", "", "line 3: column 13 has a character without width"),
        ("services:\n  a:\n    image: a\n    environment:\n      -\u{a0}A=1", "", "line 5: column 8"),
        (SERVICE, "A=1\nexport\u{a0}B=2", "line 2: expected NAME=VALUE; column 7 has a no-break space"),
        (SERVICE, "A\u{200b}=1", "U+200B"),
    ] {
        let why = imported(yaml, &[(".env", env)]).unwrap_err();
        assert!(why.contains(reason), "{yaml}: {why}");
    }
    imported(&format!("# a\u{a0}b\n{SERVICE}    command: [10\u{a0}km, '\u{a0}']"), &[]).unwrap();
}

#[test]
fn numbers_short_words_and_names_are_no_secrets() {
    let yaml = "
services:
  postgres:
    image: registry/app:${TAG}
    command: serve --requirepass literal-1 $FLAGS
    environment: {POSTGRES_PASSWORD: postgres, API_KEY: letmein, MODE: not-a-secret, KEY_FILE: /run/secrets/key}
    secrets: [key]
    configs: [settings]
secrets: {key: {file: key}}
configs: {settings: {content: \"listen 0.0.0.0:80\\npassword = in-config\"}}
";
    let env = "TAG=1.2-alpine\nFLAGS=--login admin:pw9\nA=1\nB=db\nC=100000\nD=warning\nE=10.0.0.1:2379\nF=1024MiB\n\
               G=localhost\nH=hunter2\nI=topsecret\nDB_PASS=123456\nJ=4111111111111111\nK=s://u:in-url@h";
    let mut secrets = Secrets::default();
    let files = [(".env", env.as_bytes()), ("key", b"first line\nuser: \"in-file\"\n")];
    imported_bytes(yaml.as_bytes(), &files, &mut secrets).unwrap();
    let found = secrets.named().into_values().filter(|named| named.is_secret).map(|named| named.value);
    let expected = "literal-1|--login admin:pw9|--login|admin:pw9|letmein|in-config|hunter2|topsecret|123456|\
                    4111111111111111|s://u:in-url@h|in-url|first line\nuser: \"in-file\"|first line|\
                    user: \"in-file\"|in-file";
    assert_eq!(found.collect::<BTreeSet<_>>(), expected.split('|').map(str::to_owned).collect());
}

#[test]
fn includes_that_multiply_are_refused() {
    let files = Vec::from_iter((0..25).map(|n| (format!("f{n}"), format!("include: [f{0}, f{0}]", n + 1))));
    let files = Vec::from_iter(files.iter().map(|(name, text)| (&**name, &**text)).chain([("f25", "")]));
    let why = imported("include: [f0]", &files).unwrap_err();
    assert!(why.contains("over 1000 documents"), "{why}");
}

#[test]
fn the_secrets_of_all_files_are_found() {
    let yaml = "include: [{path: $FILE, env_file: b.env}, {path: c.yaml, env_file: c.env}]
services: {a: {extends: {file: base.yaml, service: a}}}";
    let files = [
        (".env", "FILE=second.yaml"),
        (
            "base.yaml",
            "services: {a: {image: a, env_file: [{path: raw.env, format: raw}], environment: [KEY=of-base]}}",
        ),
        ("raw.env", "R=of-$raw"),
        ("second.yaml", "services: {b: {image: b, command: $V}}"),
        ("b.env", "V=of-second"),
        ("c.yaml", "services: {c: {image: c, secrets: [s]}}\nsecrets: {s: {environment: V}}"),
        ("c.env", "V=ofthird"),
    ];
    let mut secrets = Secrets::default();
    imported_bytes(yaml.as_bytes(), &files.map(|(name, text)| (name, text.as_bytes())), &mut secrets)
        .unwrap();
    let found = secrets.named().into_values().filter(|named| named.is_secret).map(|named| named.value);
    assert_eq!(Vec::from_iter(BTreeSet::from_iter(found)), ["of-$raw", "of-base", "of-second", "ofthird"]);
}
