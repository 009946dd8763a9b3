//! Reads the variables of a service, from `env_file` and `environment`.

use std::collections::BTreeMap;

use ordeal_os::variables::{Format, Scope};

use super::fields::Fields;
use super::project::Project;
use super::yaml::Node;

impl Project<'_> {
    pub(super) fn environment(
        &mut self,
        fields: &mut Fields,
        service: &str,
    ) -> Result<BTreeMap<String, String>, String> {
        let pairs = fields.pairs("environment")?;
        let named: Vec<String> = pairs.iter().map(|(name, _)| name.clone()).collect();
        let own = self.with_values(pairs)?;
        // A file can use the project's variables, then those of `environment`, then those of earlier lines and files.
        let mut of_service = Scope::new();
        own.iter().for_each(|(name, value)| self.variables.add(&mut of_service, name, value));
        let mut of_files = Scope::new();
        let read = self.env_files(fields, service, &mut of_files);
        self.variables.remove(&of_files);
        self.variables.remove(&of_service);

        let mut all = read?;
        // A name without any value unsets the variable.
        named.iter().for_each(|name| _ = all.remove(name));
        all.extend(own);
        Ok(all)
    }

    fn env_files(
        &mut self,
        fields: &mut Fields,
        service: &str,
        scope: &mut Scope,
    ) -> Result<BTreeMap<String, String>, String> {
        let mut all = BTreeMap::new();
        for file in fields.list("env_file")? {
            let mut file = Fields::of(file, "env_file")?;
            let path =
                self.folder.join(self.at_home(&file.text("path")?.ok_or("`env_file` needs a `path`")?)?);
            let format = match file.text("format")?.as_deref() {
                None => Format::Default,
                Some("raw") => Format::Raw,
                Some(other) => return Err(format!("`env_file` has no format `{other}`; there is `raw`")),
            };
            if file.flag("required")? != Some(false) || path.exists() {
                all.extend(self.read_variables(&path, format, scope)?);
            }
            self.notes.ignore_rest(service, file);
        }
        Ok(all)
    }

    /// Writes into an included project the values that it takes from variables by name, while its own are set.
    pub(super) fn inherit_now(&mut self, root: &mut Node) -> Result<(), String> {
        let mut result = Ok(());
        let mut value_of =
            |name: &str| self.variables.get(name).map_err(|why| result = Err(why)).ok().flatten();
        root.each("services.*.environment", &mut |environment| {
            let Node::List(items) = environment else { return };
            for item in items {
                if let Some(pair) = item.text().and_then(|name| Some(format!("{name}={}", value_of(name)?))) {
                    *item = Node::Text(pair);
                }
            }
        });
        for keys in ["secrets.*", "configs.*"] {
            root.each(keys, &mut |file| {
                if let Some(value) = file.get("environment").and_then(Node::text).and_then(&mut value_of) {
                    *file = Node::Map(vec![("content".to_owned(), Node::Text(value))]);
                }
            });
        }
        result
    }
}
