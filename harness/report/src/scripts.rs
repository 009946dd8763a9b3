//! The shell scripts with which checkers reproduce their anomalies. A run directory has each as a file.

use std::path::Path;

use ordeal_core::{Anomaly, Judgement};

use crate::escape::shell_word;

/// Each anomaly that has a script, with the name and the text of its file.
pub fn scripts(judgement: &Judgement) -> impl Iterator<Item = (&Anomaly, String, &str)> {
    let anomalies = judgement.findings.iter().flat_map(|finding| &finding.anomalies);
    let with_script = anomalies.filter_map(|anomaly| Some((anomaly, &*anomaly.script.as_ref()?.text)));
    with_script.zip(1..).map(|((anomaly, text), number)| (anomaly, format!("race-{number}.sh"), text))
}

/// The name of this anomaly's script, if it has one, and the command that runs it.
pub(crate) fn command(dir: &Path, judgement: &Judgement, anomaly: &Anomaly) -> Option<(String, String)> {
    let (_, name, _) = scripts(judgement).find(|(own, ..)| *own == anomaly)?;
    let script = anomaly.script.as_ref()?;
    let mut words = Vec::from_iter(script.variables.iter().map(|name| format!("{}=…", shell_word(name))));
    words.push(format!("sh {}", shell_word(&dir.join(&name).to_string_lossy())));
    words.extend(script.argument.as_deref().map(|word| shell_word(word).to_string()));
    Some((name, words.join(" ")))
}
