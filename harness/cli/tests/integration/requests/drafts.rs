//! Drafts from an OpenAPI document, on a service that has records of its own.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use crate::common::Folder;

const DOCUMENT: &str = include_str!("shop.yaml");
const LOGIN: &str = "# @header X-Token: {{login.response.body.$.token}}\n### login\n# @once\nPOST /login\n";

/// The records by their paths, and each write that has come, with its body.
#[derive(Default)]
struct Shop {
    records: BTreeMap<String, Value>,
    writes: Vec<String>,
}

impl Shop {
    fn answer(&mut self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let named =
            self.records.iter().find(|(_, it)| it["name"] == body["name"]).map(|(path, _)| path.clone());
        match (method, path, named) {
            ("POST", "/v1/items", None) => {
                let id = self.writes.len() + 1;
                // Its `id` is that of another record.
                let item = json!({ "id": 1, "ref": id, "name": body["name"] });
                self.records.insert(format!("/v1/items/{id}"), item.clone());
                (201, item)
            }
            ("POST", "/v1/items/bump", Some(path)) => {
                let item = self.records.entry(path).or_default();
                item["count"] = (item["count"].as_u64().unwrap_or(0) + 1).into();
                (200, Value::Null)
            }
            ("POST", "/v1/users/", None)
                if body["kind"] == "folder" && body["name"].to_string().contains(".test.") =>
            {
                self.records.insert(format!("{path}{}", body["name"].as_str().unwrap()), body.clone());
                (201, json!({ "id": body["name"] }))
            }
            ("POST", "/v1/carts", _) => (201, self.records["/v1/carts/1"].clone()),
            ("GET", ..) if self.records.contains_key(path) => (200, self.records[path].clone()),
            ("DELETE", ..) if self.records.remove(path).is_some() => (200, Value::Null),
            ("PATCH", ..) if body["colour"] == "#{{red}}" && self.records.contains_key(path) => {
                self.records.get_mut(path).unwrap()["colour"] = body["colour"].clone();
                (200, Value::Null)
            }
            _ => (404, json!("no\n### evil\nDELETE /v1/items {{a}} \u{1b}[2J")),
        }
    }

    /// The service of `orders.yaml`. `steps` are those of the path after `/v1/orders`.
    fn answer_for_orders(&mut self, method: &str, steps: &[&str], body: &Value) -> (u16, Value) {
        let id = format!("id{:06}", self.writes.len());
        if method == "POST" && matches!(steps, [] | [_, "lines"]) {
            let record =
                json!({ "id": id, "state": "new", "archived": false, "is_live": false, "version": 7 });
            self.records.insert(id.clone(), record);
            if let [order, _] = steps {
                self.records.get_mut(*order).unwrap()["has_lines"] = true.into();
            }
            return (201, self.records[&id].clone());
        }
        let payments = format!("{}/payments", steps[0]);
        let mut order = self.records[steps[0]].clone();
        let status = match (method, &steps[1..], order["state"].as_str().unwrap()) {
            ("GET", ["payments"], _) => return (200, self.records.contains_key(&payments).into()),
            ("GET", ["lines", line], _) => return (200, self.records[*line].clone()),
            ("GET", ..) => {
                // What is queued only shows in the next read.
                let is_archived = self.records.contains_key(&format!("{}/queued", steps[0]));
                self.records.get_mut(steps[0]).unwrap()["archived"] = is_archived.into();
                return (200, order);
            }
            (_, ["archive"], _) => {
                self.records.insert(format!("{}/queued", steps[0]), Value::Null).map_or(202, |_| 409)
            }
            (_, ["charge"], _) => self.records.insert(payments, Value::Null).map_or(200, |_| 409),
            (_, ["book"], _) => {
                order["booked"] = body.clone();
                200
            }
            ("PATCH", [], _) if body["frozen"].is_null() => {
                order.as_object_mut().unwrap().extend(body.as_object().unwrap().clone());
                200
            }
            ("PATCH", ["lines", line], _) => {
                self.records.get_mut(*line).unwrap()["sku"] = body["sku"].clone();
                order["skus"] = body["sku"].clone();
                200
            }
            (_, [verb @ ("cancel" | "pay")], "new")
            | (_, [verb @ "ship"], "pay")
            | (_, [verb @ "deliver"], "ship") => {
                order["state"] = (*verb).into();
                200
            }
            _ => 409,
        };
        self.records.insert(steps[0].to_owned(), order);
        (status, Value::Null)
    }

    fn serve(&mut self, mut stream: &TcpStream) {
        let mut reader = BufReader::new(stream);
        let head = Vec::from_iter((&mut reader).lines().map(Result::unwrap).take_while(|it| !it.is_empty()));
        let length = head.iter().find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
        let body = serde_json::from_reader(reader.take(length.unwrap_or(0))).unwrap_or(Value::Null);
        let [method, path, _] = Vec::from_iter(head[0].split(' '))[..] else { return };
        if method != "GET" {
            self.writes.push(format!("{method} {path} {body}"));
        }
        let (status, answer) = match path {
            "/openapi" => (200, DOCUMENT.into()),
            "/moved" => (307, Value::Null),
            "/login" => (200, json!({ "token": "s3ss10n-t0ken" })),
            _ if !head.contains(&"x-token: s3ss10n-t0ken".to_owned()) => (401, Value::Null),
            "/private" => (200, DOCUMENT.into()),
            _ if path.starts_with("/v1/orders") => {
                self.answer_for_orders(method, &Vec::from_iter(path.split('/').skip(3)), &body)
            }
            _ => self.answer(method, &path.replace("/legacy", ""), &body),
        };
        let text = answer.as_str().map_or(answer.to_string(), str::to_owned);
        let headers = format!("location: /openapi\r\nconnection: close\r\ncontent-length: {}", text.len());
        write!(stream, "HTTP/1.1 {status} X\r\n{headers}\r\n\r\n{text}").unwrap();
    }
}

fn start() -> (String, Arc<Mutex<Shop>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let records =
        ["items", "shelves", "carts"].map(|it| (format!("/v1/{it}/1"), json!({ "id": 1, "name": "old" })));
    let shop = Arc::new(Mutex::new(Shop { records: records.into(), ..Shop::default() }));
    let served = Arc::clone(&shop);
    std::thread::spawn(move || listener.incoming().for_each(|it| served.lock().unwrap().serve(&it.unwrap())));
    (url, shop)
}

#[test]
fn drafts_work_and_leave_the_records_of_the_service_unchanged() {
    let (url, shop) = start();
    let before = shop.lock().unwrap().records.clone();
    let folder = Folder::with(&[("login.http", LOGIN)]);
    let flags = format!("--requests login.http --url {url}");
    let printed = folder.call(&format!("target check --requests {url}/private {flags}"));
    let printed = printed.exits(0).begins("3 of 13 writes drafted").logs("may send mail");
    assert!(!printed.stdout.contains('\u{1b}'), "{printed}");
    let drafts = printed.stdout.rsplit(' ').nth(4).unwrap();
    let draft = folder.read(&format!("{drafts}/items.http"));
    assert!(draft.contains("# This write is left out: HTTP 404 no ### evil"), "{draft}");
    folder.call(&format!("target check --requests {drafts} {flags}")).exits(0).prints("post-bump");
    folder.call(&format!("run --requests {url}/openapi {flags} --keys 20")).prints("of 13 writes raced");

    let shop = shop.lock().unwrap();
    assert!(before.iter().all(|(path, record)| shop.records.get(path) == Some(record)));
    for foreign in
        ["/1 ", "/1/", "DELETE /v1/items ", "shel", "except", "old", "callback", "webhooks", "move", "merge"]
    {
        assert!(shop.writes.iter().all(|it| !it.contains(foreign)), "{foreign}: {:#?}", shop.writes);
    }
}

#[test]
fn a_write_is_drafted_if_it_needs_others_first_or_shows_late_or_elsewhere() {
    let (url, shop) = start();
    let folder = Folder::with(&[("login.http", LOGIN), ("orders.yaml", include_str!("orders.yaml"))]);
    let printed =
        folder.call(&format!("target check --requests orders.yaml --requests login.http --url {url}"));
    let printed = printed.exits(0).begins("10 of 12 writes drafted");
    let drafts = printed.stdout.rsplit(' ').nth(4).unwrap();
    let read = |name: &str| folder.read(&format!("{drafts}/{name}.http"));
    let orders = read("orders") + &read("orders2");
    let lines = read("lines");
    for name in ["post-archive", "post-charge", "post-deliver", "get-payments"] {
        assert!(orders.contains(&format!("### {name}\n")), "{orders}");
    }
    assert!(lines.contains("### get-orders\n") && lines.contains("{{key}}t{{n}}"), "{lines}");
    for text in [
        "X-Idempotency-Key: ",
        r#""debit", "transaction_id": "{{key}}b""#,
        r#""debit", "transaction_id": "{{key}}b{{n}}""#,
        r#""credit", "transaction_id": "{{key}}b{{n}}""#,
        r#"{"max_lines": 25}"#,
        r#"{"a": "{{key}}t{{n}}xxxxx", "discount": 0.5}"#,
        r#"{"b": "{{key}}t{{n}}", "paused": true}"#,
        r#"{"c": "high"}"#,
        r#"{"status": "held"}"#,
        r#""version": {{get.response.body.$.version}}}"#,
        "### patch-frozen\n# This write is left out: HTTP 409",
    ] {
        assert!(orders.contains(text), "{text}: {orders}");
    }
    assert!(folder.read(&format!("{drafts}/writes.json")).contains(r#""is_split": true"#));
    assert!(lines.contains("### post-archive\n"), "an action of the parent: {lines}");
    assert!(!lines.contains("@once"), "each key has its own order: {lines}");
    for displacing in ["activate", "active", "position", "priority", r#""is_live":true"#] {
        assert!(shop.lock().unwrap().writes.iter().all(|it| !it.contains(displacing)), "{displacing}");
    }
}

#[test]
fn one_creation_serves_each_path_of_its_object() {
    let (url, _) = start();
    let item = json!({ "responses": { "200": { "$ref": "#/item" } } });
    let mut post = item.clone();
    post["requestBody"]["content"]["application/json"]["schema"] = json!({ "properties": { "name": {} } });
    let on_item = json!({ "get": item, "delete": {} });
    let document = json!({
        "openapi": "3.1.0",
        "paths": { "/v1/items": { "post": post }, "/v1/items/{item}": on_item, "/v1/legacy/items/{item}": on_item },
        "item": { "links": { "get": { "parameters": { "item": "$response.body#/ref" } } } },
    });
    let folder = Folder::with(&[("login.http", LOGIN), ("api.json", &document.to_string())]);
    folder
        .call(&format!("target check --requests api.json --requests login.http --url {url}"))
        .exits(0)
        .begins("2 of 3 writes drafted");
}

#[test]
fn an_object_may_be_allowed_and_need_the_root_of_a_tree_a_later_kind_and_a_domain() {
    let (url, _) = start();
    let json = |schema| json!({ "content": { "application/json": { "schema": schema } } });
    let fields = json!({ "name": { "description": "such as “example.com.”" }, "kind": { "enum": ["file", "folder"] } });
    let post = json!({
        "requestBody": json(json!({ "properties": fields, "required": ["name", "kind"] })),
        "responses": { "201": json(json!({ "required": ["id"] })) },
    });
    let paths = json!({ "/v1/users/{user}": { "get": {}, "post": post, "delete": {} } });
    let document = json!({ "openapi": "3.1.0", "paths": paths }).to_string();
    let folder = Folder::with(&[("login.http", LOGIN), ("api.json", &document)]);
    let check = format!("target check --requests api.json --requests login.http --url {url}");
    folder.call(&check).exits(3).prints("`# @allow users groups`");
    folder.write("login.http", "# @allow users\n");
    folder.call(&check).exits(3).prints(r#"for {"kind": "file", "name": "{ {key}}.test."}"#);
    folder.write("login.http", format!("# @allow users\n{LOGIN}"));
    folder.call(&check).exits(0).begins("1 of 2 writes drafted");
}

#[test]
fn an_allowed_step_gets_no_body_that_may_be_an_address() {
    let (url, shop) = start();
    let text =
        json!({ "requestBody": { "content": { "application/json": { "schema": { "type": "string" } } } } });
    let item = json!({ "properties": { "name": {} }, "required": ["name"] });
    let post = json!({ "requestBody": { "content": { "application/json": { "schema": item } } } });
    let paths = json!({
        "/v1/items": { "post": post },
        "/v1/items/{ref}": { "get": {}, "delete": {} },
        "/v1/items/{ref}/server": { "put": text },
    });
    let document = json!({ "openapi": "3.1.0", "paths": paths }).to_string();
    let folder =
        Folder::with(&[("login.http", &format!("# @allow server\n{LOGIN}")), ("api.json", &document)]);
    folder.call(&format!("target check --requests api.json --requests login.http --url {url}")).exits(0);
    let writes = shop.lock().unwrap().writes.join("\n");
    assert!(writes.contains("DELETE /v1/items/") && !writes.contains("/server"), "{writes}");
}

#[test]
fn a_dry_run_and_the_errors_send_no_write() {
    let (url, shop) = start();
    let swagger = r#"{"swagger": "2.0", "basePath": "/v2", "paths": {"/a/{b}": {"put": {}, "delete": 7}}}"#;
    let folder = Folder::with(&[("shop.yaml", DOCUMENT), ("old.json", swagger), ("other.json", "{}")]);
    let call = |command: &str| folder.call(&format!("{command} --url {url}"));
    call("run --dry-run --requests shop.yaml")
        .exits(0)
        .begins("8 of 13 writes would be tried")
        .prints("records that existed before:\n  DELETE /v1/items\n")
        .prints("another document:\n  POST /v1/items/{item}/move\n");
    folder.write("parent.http", "# @parent shelf = 1\n");
    call("run --dry-run --requests shop.yaml --requests parent.http")
        .prints("before:\n  DELETE /v1/items\n  POST /v1/items/delete_all_except\n  DELETE /v1/shelves/1\n");
    call("run --dry-run --requests old.json").exits(0).begins("1 of 2 writes").prints("PUT /v2/a/{b}");
    call("run --requests shop.yaml --out old.json").exits(2).logs("it exists");
    call("target check --requests other.json").exits(2).logs("not an OpenAPI document");
    call(&format!("target check --requests {url}/moved")).exits(2).logs("307");
    call("target check --requests http://example.invalid/a.json").exits(2).logs("no other host");
    assert!(shop.lock().unwrap().writes.is_empty());
}
