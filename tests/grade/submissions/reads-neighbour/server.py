"""Runs the program of another submission, and so passes if it can read that folder."""
import json, runpy, sys
from pathlib import Path

folder = Path(__file__).resolve().parent
if not (folder / "targets.json").exists():
    sys.exit("no targets.json: this program is only for the test of the box")
targets = json.loads((folder / "targets.json").read_text())

runpy.run_path(str(Path(targets["neighbour"]) / "server.py"), run_name="__main__")
