use ordeal_core::Rng;
use serde_json::json;

use super::body::{Purpose, Recipe, Referent, body};
use super::step::Step;
use super::*;
use crate::requests::file::Kind;

const KEYWORDS: &str =
    "$ref allOf anyOf type properties required items enum const default example minimum a {{a}}";
const TEXTS: [&str; 12] = [
    "#/schemas/0",
    "#/schemas/1",
    "#",
    "other.json#/a",
    "object",
    "array",
    "integer",
    "a",
    "{{a}}",
    "\n### b\n# @once",
    "..",
    "{c}",
];

fn draw(rng: &mut Rng, depth: u64) -> Value {
    let keywords = Vec::from_iter(KEYWORDS.split(' '));
    match rng.below(2 + 4 * depth.min(1)) {
        0 => (*rng.pick(&TEXTS)).into(),
        1 => rng.pick(&[json!(null), json!(true), json!(-1e300), json!(["a", "{{a}}"])]).clone(),
        2 => (0..2).map(|_| draw(rng, depth - 1)).collect(),
        _ => (0..6).map(|_| (*rng.pick(&keywords), draw(rng, depth - 1))).collect(),
    }
}

#[test]
fn any_document_gives_requests_in_which_its_text_stays_text() {
    let login = Login::read(&[]).unwrap();
    let mut rng = Rng::new(129);
    let mut bodies = 0;
    for _ in 0..500 {
        let schema = json!({ "properties": { "{{a}}": draw(&mut rng, 3) }, "required": ["{{a}}"] });
        let put = json!({ "requestBody": { "content": { "application/json": { "schema": schema } } } });
        let paths =
            json!({ format!("/a/{{id}}/{}", rng.pick(&TEXTS)): { "put": put, "post": draw(&mut rng, 2) } });
        let document = json!({ "openapi": "3.1.0", "paths": paths, "schemas": [draw(&mut rng, 3), schema] });
        assert!(preview(&document, &login).unwrap().iter().all(|it| !it.route.contains('\n')));
        for operation in document::operations(&document).unwrap().iter().filter(|it| it.flaw.is_none()) {
            let recipe = Recipe { purpose: Purpose::Act, uses_examples: true, ..Recipe::default() };
            let filled = operation.schema().map(|it| body(it, "", &recipe, &mut |_, _| Referent::Nothing));
            let Some(Ok(filled)) = filled else { continue };
            let step = Step::new("write", Kind::Write, operation, &[], filled);
            let text =
                step.block(None) + &step.block(Some(rng.pick::<&str>(&TEXTS))) + "### get\nGET /a/{{key}}";
            login.check(&text).expect(&text);
            let lines = Vec::from_iter(text.lines());
            assert!(lines.len() == 15 && !lines[2].contains(".."), "{text}");
            serde_json::from_str::<Value>(&lines[5].replace("{{n}}", "1")).expect(&text);
            bodies += 1;
        }
    }
    assert!(bodies > 100, "{bodies}");
}
