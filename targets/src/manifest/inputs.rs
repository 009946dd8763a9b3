//! What a manifest says about the files of this machine that its runs use.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::Manifest;
use super::images::names_image;
use super::requests::requests_file;
use super::volumes::Volume;
use crate::config::VERSION;

const FOLDER: &str = "{dir}";

/// The texts of a manifest that can name files, with the folder and the options filled in.
#[derive(Debug, Default)]
pub struct Inputs {
    /// The manifest without its comments, its name and its place.
    pub text: String,
    /// The folder to which relative paths refer.
    pub folder: PathBuf,
    /// Commands that run on this machine, each with its program first.
    pub commands: Vec<Vec<String>>,
    /// Other texts, such as the values of variables.
    pub words: Vec<String>,
    /// The templates of the nodes' files, and what is mounted into their images.
    pub files: Vec<PathBuf>,
    /// Where nodes may write.
    pub outputs: Vec<PathBuf>,
}

impl Inputs {
    /// Those of the runs with these options, in every version and with every value that a search may choose.
    pub fn of(manifest: &Manifest, options: &BTreeMap<String, String>) -> Inputs {
        let mut manifest = manifest.clone();
        // If this fails, so does every run.
        let _ = manifest.accept_binary(options);
        let manifest = &manifest;
        let folder = manifest.folder.to_string_lossy();
        let is_left_out = |line: &&str| line.is_empty() || line.starts_with('#');
        let mut lines: Vec<&str> = manifest.text.lines().filter(|line| !is_left_out(line)).collect();
        // A Compose file has the name of its folder.
        let top = lines.iter().position(|line| line.starts_with('[')).unwrap_or(lines.len());
        lines
            .extract_if(..top, |line| line.starts_with("name ") || line.starts_with("folder "))
            .for_each(drop);
        let text = lines.join("\n").replace(&format!("{}/", folder.trim_end_matches('/')), "{dir}/");
        let mut inputs = Inputs { text, folder: manifest.folder.clone(), ..Inputs::default() };
        inputs.files.extend(requests_file(manifest));

        let defaults =
            manifest.options.iter().map(|(name, option)| (name.clone(), Manifest::default_of(option)));
        let mut chosen: BTreeMap<String, String> = defaults.chain(options.clone()).collect();
        chosen.extend(manifest.version_values(options.get(VERSION).map(String::as_str)).unwrap_or_default());
        let of_versions =
            manifest.versions.keys().filter_map(|name| manifest.version_values(Some(name)).ok());
        let free = manifest.options.iter().filter(|(name, _)| !options.contains_key(*name));
        let varied =
            free.flat_map(|(name, it)| it.vary.iter().map(|value| [(name.clone(), value.clone())].into()));
        let roles: Vec<Manifest> = manifest.roles.values().map(|role| manifest.for_role(role)).collect();
        for changes in [BTreeMap::new()].into_iter().chain(of_versions).chain(varied) {
            let values = chosen.clone().into_iter().chain(changes).collect();
            let fill = |text: &str| fill(text, &values).replace(FOLDER, &folder);
            inputs.add_commands(manifest, &fill);
            for role in roles.iter().chain(roles.is_empty().then_some(manifest)) {
                inputs.add_commands(role, &fill);
                inputs.add_node(role, &values, &fill);
            }
        }
        inputs
    }

    /// Adds the commands that the harness runs.
    fn add_commands(&mut self, manifest: &Manifest, fill: &dyn Fn(&str) -> String) {
        let of_checks = manifest.check.iter().map(|check| &check.command);
        let own = manifest.own_commands().map(|(_, command)| command);
        for command in own.chain(of_checks).chain(&manifest.model).chain(&manifest.generator) {
            match names_image(command) {
                // Absolute paths are those of the image.
                true => self
                    .words
                    .extend(command[1..].iter().filter(|it| !it.starts_with('/')).map(|it| fill(it))),
                false => self.commands.push(command.iter().map(|word| fill(word)).collect()),
            }
        }
    }

    /// Adds what the nodes of a role use.
    fn add_node(
        &mut self,
        role: &Manifest,
        values: &BTreeMap<String, String>,
        filled: &dyn Fn(&str) -> String,
    ) {
        let processes = role.processes();
        let commands = processes.iter().map(|process| &process.command).chain(&role.before);
        let variables = processes.iter().flat_map(|process| process.env.values()).chain(role.env.values());
        self.files.extend(role.files.values().map(|template| role.folder.join(template)));
        self.outputs.extend(role.writable.iter().map(|path| role.folder.join(filled(path))));
        let volumes = role.volumes.iter().filter_map(|text| Volume::parse(&filled(text)).ok());
        self.files.extend(volumes.filter_map(|volume| volume.of_host(&role.folder)));
        if role.image().is_none() {
            self.commands.extend(commands.map(|command| command.iter().map(|word| filled(word)).collect()));
            // Templates can use any option.
            let of_templates = values.values().filter(|value| !role.files.is_empty() && value.contains('/'));
            return self.words.extend(variables.chain(of_templates).map(|value| filled(value)));
        }
        let texts = commands.flatten().chain(role.args.iter().chain(&role.health).flatten()).chain(variables);
        self.words.extend(texts.filter(|text| fill(text, values).contains(FOLDER)).map(|text| filled(text)));
    }
}

/// Fills in these placeholders, and leaves the others.
fn fill(text: &str, values: &BTreeMap<String, String>) -> String {
    values.iter().fold(text.to_owned(), |text, (name, value)| text.replace(&format!("{{{name}}}"), value))
}
