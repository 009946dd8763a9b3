//! The shell scripts with which checkers reproduce their anomalies. A run directory has each as a file.

use std::path::Path;

use ordeal_core::{Anomaly, Judgement, SCRIPT, SCRIPT_ARGUMENT, SCRIPT_VARIABLES};

use crate::escape::shell_word;

/// Each anomaly that has a script, with the name and the text of its file.
pub fn scripts(judgement: &Judgement) -> impl Iterator<Item = (&Anomaly, String, &str)> {
    let anomalies = judgement.findings.iter().flat_map(|finding| &finding.anomalies);
    let with_script = anomalies.filter_map(|anomaly| Some((anomaly, anomaly.details[SCRIPT].as_str()?)));
    with_script.zip(1..).map(|((anomaly, text), number)| (anomaly, format!("race-{number}.sh"), text))
}

/// The command that runs the script of this anomaly, if it has one.
pub(crate) fn command(dir: &Path, judgement: &Judgement, anomaly: &Anomaly) -> Option<String> {
    let (_, name, _) = scripts(judgement).find(|(own, ..)| *own == anomaly)?;
    let variables = anomaly.details[SCRIPT_VARIABLES].as_array().into_iter().flatten();
    let mut words =
        Vec::from_iter(variables.filter_map(|it| Some(format!("{}=…", shell_word(it.as_str()?)))));
    words.push(format!("sh {}", shell_word(&dir.join(name).to_string_lossy())));
    words.extend(anomaly.details[SCRIPT_ARGUMENT].as_str().map(|word| shell_word(word).to_string()));
    Some(words.join(" "))
}
