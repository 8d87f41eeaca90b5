"""Usage: main.py RUN_FOLDER MODE [ARGUMENT...]

The entry point for everything but the CLI's session. Each mode imports only what it needs, so that jobs start quickly.
"""

import importlib
import os
import sys
from pathlib import Path

MODES = {
    "job": ("worker.job", "run_job"),
    "runner": ("worker.runner", "run_runner"),
    "set-up": ("worker.job", "set_up_only"),
    "join": ("worker.job", "set_up_only"),
    "session": ("worker.job", "run_session"),
    "child": ("worker.children", "run_child"),
    "step": ("worker.children", "start_step"),
    "stand-in": ("worker.stand_ins", "run_stand_in"),
    "activate": ("worker.shells", "print_activation"),
    "attach": ("login.control", "attach"),
    "dispatch": ("machine.dispatcher", "dispatch"),
    "watch": ("login.control", "watch"),
}


def main(folder: str, mode: str, *arguments: str) -> int:
    sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
    from muster.errors import SETUP_FAILED, Failure
    from muster.programs import restore_locale, say
    from muster.run import Run

    restore_locale()
    module, function = MODES[mode]
    try:
        return int(getattr(importlib.import_module("muster." + module), function)(Run(Path(folder)), *arguments))
    except (Failure, OSError) as error:
        say(str(error))
        return SETUP_FAILED


sys.exit(main(*sys.argv[1:]))
