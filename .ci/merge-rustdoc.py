"""Merges rustdoc's JSON for several crates, as if the crate splitbrain defined all their items.

cargo-semver-checks does not follow re-exports from other crates, and most of the API consists of those. After the merge
it sees them. It ignores all other items, because no path from the root leads to them.

Usage: merge-rustdoc.py target/doc > api.json
"""

import json
import sys
from pathlib import Path
from typing import Any

ROOT = "splitbrain"
# The fields whose numbers are the IDs of items.
ID_FIELDS = {"id", "items", "fields", "variants", "tuple", "impls", "implementations", "parent"}

crates = {file.stem: json.loads(file.read_text()) for file in sorted(Path(sys.argv[1]).glob("*.json"))}
foreign = {crate["name"]: crate for ours in crates.values() for crate in ours["external_crates"].values()}
crate_ids = {name: number for number, name in enumerate(foreign, 1) if name not in crates}
# An item has another ID in each crate that mentions it, but the same kind and path.
definitions = {
    (summary["kind"], *summary["path"]): (name, int(old))
    for name, crate in crates.items()
    for old, summary in crate["paths"].items()
    if summary["crate_id"] == 0
}
item_ids: dict[tuple[str, int], int] = {}


def item_id(crate: str, old: int) -> int:
    key = (crate, old)
    summary = crates[crate]["paths"].get(str(old))
    if summary and summary["crate_id"] != 0:
        key = definitions.setdefault((summary["kind"], *summary["path"]), key)
    return item_ids.setdefault(key, len(item_ids))


def renumbered(crate: str, value: Any, field: str = "") -> Any:
    if field == "links":
        return {}
    if field == "is_crate":
        return value and crate == ROOT
    if field == "crate_id" and value != 0:
        return crate_ids.get(crates[crate]["external_crates"][str(value)]["name"], 0)
    if isinstance(value, dict):
        return {key: renumbered(crate, inner, key) for key, inner in value.items()}
    if isinstance(value, list):
        return [renumbered(crate, inner, field) for inner in value]
    return item_id(crate, value) if field in ID_FIELDS and isinstance(value, int) else value


def merged(table: str) -> dict[int, Any]:
    entries: dict[int, Any] = {}
    for name, crate in crates.items():
        for old, entry in crate[table].items():
            new = item_id(name, int(old))
            if entry["crate_id"] == 0 or new not in entries:
                entries[new] = renumbered(name, entry)
    return entries


index, paths = merged("index"), merged("paths")
for item in index.values():
    export = item["inner"].get("use")
    if export and export["source"].startswith(ROOT) and export["id"] not in index:
        sys.exit(f"the definition of {export['source']} was not found, so its changes would go unnoticed")

tables = {"index": index, "paths": paths, "external_crates": {crate_ids[name]: foreign[name] for name in crate_ids}}
print(json.dumps({**crates[ROOT], **tables, "root": item_id(ROOT, crates[ROOT]["root"])}))
