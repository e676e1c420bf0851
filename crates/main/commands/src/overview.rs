//! The lists of commands that fit one screen: the common ones, those of a topic, and the spellings of the courses.
//!
//! Each command is in the list of its topic or in that of the courses. Arguments and details are in the reference.

use splitbrain_script::{CommandInfo, Topic};

use crate::reference::{commands_of, in_columns};

/// The commands that most scripts need, each with what it does. In this order they are a script that passes.
const COMMON: [(&str, &str); 15] = [
    ("cluster servers=3 clients=1 protocol=raft", "start s1, s2, s3 and client c1"),
    ("put c1 color blue", "write; see also `cas` and `must`"),
    ("partition s1 | s2 s3", "or `isolate s1`, `cut s1 s2`"),
    ("delay * * 5ms", "slow all links; see also `loss`"),
    ("wait 2s", "let virtual time pass"),
    ("heal", "end partitions, cuts and loss"),
    ("crash s1", "cut its power; see also `kill`"),
    ("restart s1", "start it again from its disk"),
    ("pause s2", "suspend a server"),
    ("get c1 color", "read, and print the result"),
    ("resume s2", "let it continue"),
    ("stabilize", "wait until the servers agree"),
    ("expect get c1 color == blue", "fail unless a condition holds"),
    ("snapshot healed", "capture state for a golden file"),
    ("verify all", "check the whole run"),
];

/// The names that come from the handouts of university courses, each with what other scripts write.
const COURSE_SPELLINGS: [(&str, &str); 12] = [
    ("joinServer", "`cluster` starts servers, and `restart` a dead one"),
    ("joinClient", "`cluster` starts clients, and `reconnect` moves one"),
    ("killServer", "`kill`"),
    ("failProcess", "`kill`"),
    ("breakConnection", "`cut`; for a client, `leave`"),
    ("failLink", "`cut`"),
    ("createConnection", "`mend` or `heal`; for a client, `reconnect`"),
    ("fixLink", "`mend`, or `heal` for all links"),
    ("printStore", "`snapshot`, or `expect store`"),
    ("printKVStore", "`snapshot`, or `expect store`"),
    ("printBlockchain", "`snapshot`, or `expect chains equal`"),
    ("printDepth", "`expect chain SERVERS length == N`"),
];

const HEADING: &str = "A script has one command per line. Most scripts need only these:";

/// Returns the common commands for `master help commands`, and the ways to the others.
#[must_use]
pub fn overview() -> String {
    let topics = format!("list the commands of a topic: {}", topic_names());
    let further = in_columns(&[
        ("master help commands NAME", "explain one command"),
        ("master help TOPIC", &topics),
        ("master help courses", "list the courses' spellings, such as `joinServer`"),
        ("master help all", "list all commands, with their arguments"),
    ]);
    format!("{HEADING}\n\n{}\n\n{further}", common_commands())
}

/// Returns the common commands for `help` at the prompt, the ways to the others, and the prompt's own words.
#[must_use]
pub fn overview_at_prompt() -> String {
    let further = in_columns(&[
        ("help NAME", "explain one command; `help all` lists all"),
        ("help TOPIC", &format!("list {}", topic_names())),
        ("help courses", "list the courses' spellings, such as `joinServer`"),
        ("verbose on", "show everything that each command does, until `verbose off`"),
        ("exit, Ctrl-D", "quit; Ctrl-C interrupts a command or discards a line or block"),
    ]);
    format!("{HEADING}\n\n{}\n\n{further}", common_commands())
}

/// Returns [`COMMON`] as a script with comments.
fn common_commands() -> String {
    let width = COMMON.iter().map(|(line, _)| line.len()).max().unwrap_or(0);
    COMMON.map(|(line, comment)| format!("  {line:width$} # {comment}")).join("\n")
}

fn topic_names() -> String {
    Topic::ALL.map(Topic::name).join(", ")
}

/// Returns the commands of a topic or of `courses`, each with a sentence. Returns `None` for any other name.
#[must_use]
pub fn overview_of_topic(name: &str) -> Option<String> {
    if name == "courses" {
        return Some(course_spellings());
    }
    let topic = Topic::ALL.into_iter().find(|topic| topic.name() == name)?;
    let row = |command: &CommandInfo| Some((usual_name(command)?, command.summary));
    let rows: Vec<_> = commands_of(topic).filter_map(row).collect();
    Some(format!("{}\n", in_columns(&rows)))
}

/// Returns the first name of a command that is not a spelling of the courses.
fn usual_name(command: &CommandInfo) -> Option<&'static str> {
    command.names().find(|name| COURSE_SPELLINGS.iter().all(|(spelling, _)| spelling != name))
}

fn course_spellings() -> String {
    format!(
        "These commands come from the handouts of university courses, and work in any\n\
         script. Other scripts usually write what is on the right.\n\n\
         {}\n\n\
         The topic `state` has more commands that print. The courses are described in\n\
         the manual, on the page `course-projects`.\n",
        in_columns(&COURSE_SPELLINGS)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::TABLE;
    use crate::reference::HELP_WIDTH;

    fn lists() -> Vec<String> {
        let names = Topic::ALL.map(Topic::name).into_iter().chain(["courses"]);
        names.map(|name| overview_of_topic(name).unwrap()).collect()
    }

    #[test]
    fn each_list_fits_a_small_terminal() {
        for text in lists().into_iter().chain([overview(), overview_at_prompt()]) {
            assert!(text.lines().all(|line| line.chars().count() <= HELP_WIDTH), "{text}");
            // A small terminal has 24 lines, and the next prompt takes one.
            assert!(text.lines().count() < 24, "{text}");
        }
    }

    #[test]
    fn each_command_is_in_one_list() {
        let lists = lists();
        let listed: Vec<_> =
            lists.iter().flat_map(|list| list.lines()).filter_map(|row| row.split_once("  ")).collect();
        for command in TABLE.commands() {
            assert_eq!(listed.iter().filter(|(name, _)| *name == command.name).count(), 1, "{}", command.name);
        }
    }

    #[test]
    fn the_lists_name_only_commands() {
        let remarks = COMMON.iter().chain(&COURSE_SPELLINGS).map(|(_, remark)| remark);
        let quoted = remarks.flat_map(|remark| remark.split('`').skip(1).step_by(2));
        for line in quoted.chain(COURSE_SPELLINGS.map(|(spelling, _)| spelling)) {
            assert!(TABLE.find(line.split(' ').next().unwrap()).is_some(), "{line}");
        }
    }
}
