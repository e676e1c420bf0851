//! Looks up a user in the `/etc/passwd` and `/etc/group` of an image.

use std::fs::File;
use std::io;
use std::path::Path;

use splitbrain_core::node_options::UserIds;
use splitbrain_os::rooted_path::resolve_in;

use crate::limits::read_metadata;

/// The user as which the program of an image starts.
#[derive(Debug)]
pub struct ImageAccount {
    /// Its uid and its groups.
    pub ids: UserIds,
    /// Its home directory.
    pub home: String,
}

/// A line of either file.
struct AccountLine {
    name: String,
    id: u32,
    /// The gid of a user, or the members of a group.
    related: String,
    home: Option<String>,
}

impl ImageAccount {
    /// Resolves `USER[:GROUP]`. As in Docker, a number needs no entry, and a name does.
    ///
    /// # Errors
    /// The image has no such name.
    pub fn find(root: &Path, wanted: &str) -> io::Result<Self> {
        let (user, group) = wanted.split_once(':').unwrap_or((wanted, ""));
        let users = read_lines(root, "/etc/passwd")?;
        let groups = read_lines(root, "/etc/group")?;
        let uid = find_id(&users, user).ok_or_else(|| unknown("user", user, "/etc/passwd"))?;
        let line = users.iter().find(|line| line.name == user).or_else(|| users.iter().find(|line| line.id == uid));
        let gid = match group {
            "" => line.and_then(|line| line.related.parse().ok()).unwrap_or(0),
            _ => find_id(&groups, group).ok_or_else(|| unknown("group", group, "/etc/group"))?,
        };
        let mut ids = UserIds { uid, gid, groups: vec![gid] };
        if let Some(line) = line
            && group.is_empty()
        {
            let joined = groups.iter().filter(|group| group.related.split(',').any(|member| member == line.name));
            ids.groups.extend(joined.map(|group| group.id));
            ids.groups.sort_unstable();
            ids.groups.dedup();
        }
        let home = line.and_then(|line| line.home.clone()).unwrap_or_else(|| "/".to_owned());
        Ok(Self { ids, home })
    }
}

fn find_id(lines: &[AccountLine], name: &str) -> Option<u32> {
    if ["", "root"].contains(&name) {
        return Some(0);
    }
    name.parse().ok().or_else(|| Some(lines.iter().find(|line| line.name == name)?.id))
}

fn unknown(kind: &str, name: &str, file: &str) -> io::Error {
    let name = name.escape_debug();
    io::Error::other(format!(
        "its {file} has no {kind} `{name}`; choose one that it has, or a number, as in `user=1000`"
    ))
}

fn read_lines(root: &Path, name: &str) -> io::Result<Vec<AccountLine>> {
    let path = resolve_in(root, name.as_ref())?;
    if !path.is_file() {
        return Ok(Vec::new());
    }
    let bytes = read_metadata(&mut File::open(path)?)?;
    Ok(String::from_utf8_lossy(&bytes).lines().filter_map(parse_line).collect())
}

fn parse_line(line: &str) -> Option<AccountLine> {
    let fields: Vec<_> = line.split(':').collect();
    let field = |index: usize| fields.get(index).map(|field| (*field).to_owned());
    Some(AccountLine { name: field(0)?, id: field(2)?.parse().ok()?, related: field(3)?, home: field(5) })
}
