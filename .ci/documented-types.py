"""Fails if a signature in the documentation names a type of splitbrain that has no page.

rustdoc writes such a type as plain text, and every other as a link. Usage: documented-types.py target/doc/splitbrain
"""

import re
import sys
from pathlib import Path

DECLARATION = re.compile(r"^\s*pub (?:struct|enum|trait|type) (\w+)", re.MULTILINE)
SIGNATURES = [
    # Methods and implementations; of a variant only what follows its name.
    r'<section id="variant\.[^>]*>.*?<h3 class="code-header">\w+(.*?)</h3>',
    r'<section id="(?!variant\.|main-content)[^>]*>(?:(?!</section>).)*?<h[34] class="code-header">(.*?)</h[34]>',
    # Fields, also those of variants.
    r'<span id="[^"]*field\.[^>]*>.*?<code>(.*?)</code>',
    # Functions, constants and aliases, without their own names.
    r'<pre class="rust item-decl"><code>pub (?:const fn|fn|const|static|type) \w+(.*?)</code>',
]

root = Path(__file__).parent.parent
sources = [*root.glob("src/**/*.rs"), *root.glob("crates/*/*/src/**/*.rs")]
ours = {name for file in sources for name in DECLARATION.findall(file.read_text())}
folder = Path(sys.argv[1])
signatures, missing = 0, set()
for page in folder.rglob("*.html"):
    # What follows is about traits of other crates, or lists the implementors of a trait, which include internal types.
    html = re.split('id="(?:synthetic-implementations|foreign-impls|implementors)"', page.read_text())[0]
    for signature in (found for pattern in SIGNATURES for found in re.findall(pattern, html, re.DOTALL)):
        signatures += 1
        unlinked = re.sub(r"<a .*?</a>|<[^>]*>", " ", signature)
        missing |= {f"{name} has no page, and is in {page.relative_to(folder)}" for name in ours & set(re.findall(r"\w+", unlinked))}

if signatures < 1000:
    sys.exit(f"only {signatures} signatures were found: this check sees too little")
if missing:
    sys.exit("\n".join(sorted(missing)) + "\nExport the type from a documented module, or hide the item that names it.")
