//! Warns of checks after the command that ends a script. They never run, so a pass says nothing about them.
//!
//! Deliberately missing: errors. Any text may follow that command, so only the name of each line's command is read.

use std::collections::BTreeSet;

use crate::command::Phase;
use crate::diagnostic::Diagnostics;
use crate::directives::INCLUDE;
use crate::may::name_without_may;
use crate::notation::Notation;
use crate::source::Source;
use crate::source_line::SourceLine;
use crate::table::{Script, Table};
use crate::yaml;

/// Adds the warning to a script that was parsed from `source`.
pub(super) fn warn_of_skipped_checks<A>(table: &Table<A>, source: &Source, script: &mut Script<A>) {
    let Some(end) = script.statements.last() else { return };
    if end.command.phase != Phase::End {
        return;
    }
    let steps;
    let lines: Box<dyn Iterator<Item = SourceLine<'_>>> = match source.notation {
        Notation::Lines => Box::new(source.logical_lines().map(|logical| logical.first())),
        Notation::Yaml => {
            steps = yaml::read(table, &source.text, &BTreeSet::new(), &mut Diagnostics::default()).0;
            Box::new(steps.iter().map(SourceLine::of_mapped))
        }
    };
    for line in lines.skip_while(|line| !table.ends_script(line.text)) {
        if let Some(name) = name_without_may(line.text)
            && may_check(table, name.text)
        {
            script.warnings.note_skipped_check(name.text, end.place.line, &line);
        }
    }
}

fn may_check<A>(table: &Table<A>, name: &str) -> bool {
    name == INCLUDE || table.find(name).is_some_and(|command| command.is_check || command.must_succeed)
}
