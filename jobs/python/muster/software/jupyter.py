"""Provides JupyterLab. It is installed beside the environment, so that a notebook has the same versions as a job."""

import shutil
from pathlib import Path
from typing import Optional

from muster.files import write_json
from muster.programs import ARCHITECTURE, HOST, Variables, say
from muster.software.prefix import protect, python_version, site_packages
from muster.software.tools import Tools

DEFAULT_PYTHON = "3.12"


def add_jupyter(tools: Tools, prefix: Optional[Path], env: Variables) -> Optional[Path]:
    """Returns the prefix that the job should activate."""
    if shutil.which("jupyter-lab", path=str(prefix / "bin") if prefix else env["PATH"]):
        return prefix
    own_python = python_version(prefix) if prefix else None
    python = own_python or DEFAULT_PYTHON

    def build(entry: Path) -> None:
        say(f"Installing JupyterLab on {HOST}.")
        tools.create(entry, "jupyterlab", "python=" + python, "pip")
        protect(entry)

    jupyter = tools.cache.ensure(f"jupyter-{python}-{ARCHITECTURE}", build)
    env["MUSTER_JUPYTER"] = str(jupyter / "bin/jupyter-lab")
    if prefix is None:
        return jupyter
    kernels = tools.run.software / "jupyter"
    env["JUPYTER_PATH"] = ":".join(filter(None, [str(kernels), f"{prefix}/share/jupyter", env.get("JUPYTER_PATH")]))
    if own_python:
        # The kernel is the environment's Python. It borrows only what it lacks, such as ipykernel.
        code = ["import ctypes, runpy, sys", f"sys.path.append({str(site_packages(jupyter))!r})"]
        # pyzmq looks for this library only beside the running Python.
        if not (prefix / "lib/libzmq.so").exists():
            code.append(f"ctypes.CDLL({str(jupyter / 'lib/libzmq.so')!r})")
        code.append("runpy.run_module('ipykernel_launcher', run_name='__main__')")
        argv = [f"{prefix}/bin/python", "-c", "; ".join(code), "-f", "{connection_file}"]
        kernel = {"display_name": "Python " + python, "language": "python", "argv": argv}
        write_json(kernels / "kernels/python3/kernel.json", kernel)
    return prefix
