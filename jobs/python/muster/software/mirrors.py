"""A site's mirrors and proxy, and downloads through them."""

import os
import shutil
from pathlib import Path
from typing import Dict

from muster.errors import ProgramFailure
from muster.files import read_text
from muster.programs import Variables, capture


def read_mirrors() -> Dict[str, str]:
    """Returns `conda`, `pypi`, `registry`, `proxy` and `no_proxy`, as far as they are set."""
    files = [
        file for file in ("/etc/muster-mirrors", f"{Path.home()}/.config/muster/mirrors") if os.access(file, os.R_OK)
    ]
    lines = ("".join(line.split()).rstrip("/") for file in files for line in read_text(Path(file)).splitlines())
    return {name: value for name, _, value in (line.partition("=") for line in lines)}


def mirror_variables(mirrors: Dict[str, str], env: Variables) -> Variables:
    """Returns the variables that make package managers use the mirrors."""
    variables = {}
    if mirrors.get("conda"):
        variables["MAMBA_CHANNEL_ALIAS"] = mirrors["conda"]
    index = env.get("UV_DEFAULT_INDEX") or env.get("UV_INDEX_URL") or env.get("PIP_INDEX_URL") or mirrors.get("pypi")
    if index:
        variables.update(UV_DEFAULT_INDEX=index, PIP_INDEX_URL=index)
    if mirrors.get("proxy"):
        direct = ",".join(filter(None, ["localhost,127.0.0.1", mirrors.get("no_proxy")]))
        for name, value in (("http_proxy", mirrors["proxy"]), ("https_proxy", mirrors["proxy"]), ("no_proxy", direct)):
            variables[name] = variables[name.upper()] = value
    return variables


def download(url: str, target: Path, env: Variables) -> None:
    """The address may contain a password, so it is never an argument. Stock images may lack curl."""
    try:
        if shutil.which("curl", path=env.get("PATH")):
            options = ["-fsSL", "--netrc-optional", "--connect-timeout", "20", "--speed-time", "60"]
            capture(["curl", *options, "--config", "-", "--output", target], env, stdin=f'url = "{url}"\n')
        else:
            _download_without_curl(url, target, env)
    except (ProgramFailure, OSError) as error:
        raise ProgramFailure(f"{error}\nFailed to download {url}") from None


def _download_without_curl(url: str, target: Path, env: Variables) -> None:
    # These take longer to import than the rest of the program.
    from base64 import b64encode
    from urllib import parse, request

    parts = parse.urlsplit(url)
    login, _, host = parts.netloc.rpartition("@")
    message = request.Request(parts._replace(netloc=host).geturl(), headers={"User-Agent": "muster"})
    if login:
        message.add_unredirected_header("Authorization", "Basic " + b64encode(parse.unquote_to_bytes(login)).decode())
    os.environ.update({name: value for name, value in env.items() if name.lower().endswith("_proxy")})
    with request.urlopen(message, timeout=60) as response, target.open("wb") as file:
        shutil.copyfileobj(response, file)
