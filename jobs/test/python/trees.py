"""Folders as dictionaries. A text that starts with "-> " is a link, and a name that ends in a slash an empty folder."""

import os
import time

from muster.files import is_folder, walk, write_file, write_link


def write_tree(folder, entries):
    for name, text in entries.items():
        if name.endswith("/"):
            (folder / name).mkdir(parents=True, exist_ok=True)
        elif text.startswith("-> "):
            write_link(folder / name, text[3:])
        else:
            write_file(folder / name, text, 0o644)


def read_tree(folder):
    """Leaves out the folders themselves."""
    paths = {name: folder / name for name, _ in walk(folder) if not is_folder(folder / name)}
    return {name: f"-> {os.readlink(path)}" if path.is_symlink() else path.read_text() for name, path in paths.items()}


def set_age(path, days):
    then = time.time() - days * 86400
    os.utime(path, (then, then))
