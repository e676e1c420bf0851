//! The tables of System V objects in `/proc/sysvipc`.

use std::fs;

use crate::machine::ipc_ids::IpcKind;
use crate::machine::process_files::translate_pid;
use crate::namespaces::ipc::ipc_key_in_node;
use crate::state::Supervisor;

/// Returns the content of a file in `/proc/sysvipc`, with the objects that the node has seen.
pub fn ipc_table(supervisor: &Supervisor, kind: IpcKind) -> String {
    let name = ["shm", "sem", "msg"][kind as usize];
    let table = fs::read_to_string(format!("/proc/sysvipc/{name}")).unwrap_or_default();
    let (header, rows) = table.split_once('\n').unwrap_or_default();
    let rows: Vec<Vec<_>> = rows.lines().map(|row| row.split_ascii_whitespace().collect()).collect();
    let own_rows = supervisor.ipc_ids.objects(kind).iter().enumerate().filter_map(|(id, object)| {
        let row = rows.iter().find(|row| row.get(1) == Some(&object.real_id.to_string().as_str()))?;
        let fields = header.split_ascii_whitespace().zip(row).map(|(column, field)| match column {
            "shmid" | "semid" | "msqid" => id.to_string(),
            "key" => ipc_key_in_node(supervisor, field.parse().unwrap_or(0)).to_string(),
            "uid" | "gid" | "cuid" | "cgid" => {
                supervisor.emulated_id().map_or((*field).to_owned(), |id| id.to_string())
            }
            "rss" | "swap" => "0".to_owned(),
            _ if column.ends_with("pid") => translate_pid(&supervisor.tasks, field),
            _ if column.ends_with("time") && *field != "0" => object.date.to_string(),
            _ => (*field).to_owned(),
        });
        Some(fields.map(|field| format!("{field:>10}")).collect::<Vec<_>>().join(" ") + "\n")
    });
    format!("{header}\n{}", own_rows.collect::<String>())
}
