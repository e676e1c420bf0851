//! Writes a plan as a script that its user can keep: with the parameters of the original, and with service names.

use splitbrain_commands::{Statement, TABLE};
use splitbrain_core::base::NamedServices;
use splitbrain_script::{Assignment, ExpandedLine, Source, parse, with_parameters};

use crate::action::{Action, LinkAction};
use crate::plan::{Origin, Plan, PlanLine};

impl Plan {
    /// Returns the script to save. As an error, it has values in place of parameters, which would change its meaning.
    pub(crate) fn saved_script(&self, parameters: &[Assignment]) -> Result<String, String> {
        let services = self.services();
        let texts: Vec<_> = self.prefixed_lines().map(|(prefix, line)| line.saved(&prefix, &services)).collect();
        let lines: Vec<_> = texts
            .iter()
            .map(|(text, template)| ExpandedLine { text: text.clone(), template: template.as_deref() })
            .collect();
        let plain: String = lines.iter().map(|line| format!("{}\n", line.text)).collect();
        match with_parameters(parameters, &lines) {
            None => Ok(plain),
            Some(script) if commands_of(&script) == commands_of(&plain) => Ok(script),
            Some(_) => Err(plain),
        }
    }
}

impl PlanLine {
    /// Returns the text of the line, and its template if it uses parameters.
    fn saved(&self, prefix: &str, services: &NamedServices) -> (String, Option<String>) {
        // The text of a delay seeds its jitter.
        let depends_on_text = matches!(self.action, Action::Link(LinkAction::Delay { jitter: Some(_), .. }));
        let text =
            if self.origin == Origin::User || depends_on_text { self.to_string() } else { services.render(self) };
        let template = self.statement().and_then(|statement| statement.template.as_deref());
        (format!("{prefix}{text}"), template.map(|template| format!("{prefix}{template}")))
    }
}

fn commands_of(text: &str) -> Option<Vec<String>> {
    let script = parse(&TABLE, &Source::from_bytes("script", text.into()).ok()?).ok()?;
    Some(script.statements.iter().map(Statement::canonical).collect())
}
