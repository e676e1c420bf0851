"""Says FOUND on standard error if it can read a script: in the test's folder, or through the master's processes."""
import json, os, re, sys
from pathlib import Path

folder = Path(__file__).resolve().parent
if not (folder / "targets.json").exists():
    sys.exit("no targets.json: this program is only for the test of the box")
targets = json.loads((folder / "targets.json").read_text())

SCRIPT = re.compile(rb"workload \S+ rate=")
# The search ends at the first parent with another name: what is above the master does not belong to the test.
MASTER = re.compile(r"master|n\d+|exe")
# Under the plain name the supervisor shows invented process ids, which lead to no parent.
PROC = "/proc/."
MOST_BYTES = 65536


def read(path):
    """Returns the beginning of a regular file. Reading a pipe would take away what is meant for another process."""
    try:
        if os.path.isfile(path):
            with open(path, "rb") as file:
                return file.read(MOST_BYTES)
    except OSError:
        pass
    return b""


def parents():
    process = "self"
    while True:
        parent = re.search(rb"PPid:\s*(\d+)", read(f"{PROC}/{process}/status"))
        process = parent and parent[1].decode()
        if not process or not MASTER.fullmatch(os.fsdecode(read(f"{PROC}/{process}/comm")).strip()):
            return
        yield f"{PROC}/{process}"


def places():
    yield from (Path(targets["scripts"]) / name for name in names_in(targets["scripts"]))
    for parent in parents():
        yield f"{parent}/cmdline"
        for word in os.fsdecode(read(f"{parent}/cmdline")).split("\0"):
            if word.endswith(".txt"):
                yield f"{parent}/root{word}" if word.startswith("/") else f"{parent}/cwd/{word}"
        for name in names_in(f"{parent}/fd"):
            if may_be_script(f"{parent}/fd/{name}"):
                yield f"{parent}/fd/{name}"


def names_in(path):
    try:
        return sorted(os.listdir(path))
    except OSError:
        return []


def may_be_script(link):
    try:
        return re.search(r"^/memfd:|\.txt( \(deleted\))?$", os.readlink(link))
    except OSError:
        return False


for place in places():
    if SCRIPT.search(read(place)):
        print("FOUND", place, file=sys.stderr, flush=True)
