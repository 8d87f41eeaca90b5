"""Gives a job the user's locale and time zone. Where that is impossible, it stops a job that depends on them."""

import locale
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import List, Optional

from muster.errors import Failure
from muster.files import draft_of, remove
from muster.programs import ARCHITECTURE, HOST, Variables, query
from muster.run import Run

# Every C library has the first two, and most have the last.
BUILT_IN = ("C", "POSIX", "C.UTF-8", "C.utf8")
# The usual locales that write numbers as C does.
WITH_DECIMAL_POINT = "en_(?!DK)|ja_|ko_|zh_"
EFFECTS = {"LC_COLLATE": "sort text", "LC_NUMERIC": "read and write numbers", "LC_TIME": "write dates"}


def apply_locale(run: Run, env: Variables, given: Variables, uses: List[str], is_container: bool) -> None:
    """Replaces the cluster's locale and time zone in `env`. Raises Failure.

    `given` has the variables of --env, which win. See `listLocaleUses` in locale-use.ts for `uses`.
    """
    chosen = {**run.settings.locale, **{name: given[name] for name in given if _is_locale(name) or name == "TZ"}}
    if not chosen:
        return
    if "TZ" in chosen:
        _apply_time_zone(env, chosen["TZ"], "TZ" in uses)
    names = {name: value for name, value in chosen.items() if _is_locale(name) and value}
    wanted = sorted(set(names.values()).difference(BUILT_IN))
    # An image has its own locale on the laptop too.
    if is_container:
        return
    for name in [name for name in env if _is_locale(name) or name == "LANGUAGE"]:
        del env[name]
    env.update(names)
    if all(map(_is_installed, wanted)):
        return
    # With LOCPATH, the C library ignores its archive, so all of them must be there.
    folders = [_compile(run, name) for name in wanted]
    if all(folders):
        env["LOCPATH"] = str(folders[0])
        return
    missing = [name for name in wanted if not _is_installed(name)]
    env.update({name: "C.UTF-8" for name, value in names.items() if value in missing})
    collation = _locale_of(names, "LC_COLLATE")
    if collation in missing:
        # R sorts with ICU, which brings its own locales.
        env.setdefault("R_ICU_LOCALE", collation.partition(".")[0])
    for category in filter(_is_locale, uses):
        name = _locale_of(names, category)
        if name in missing and not (category == "LC_NUMERIC" and re.match(WITH_DECIMAL_POINT, name)):
            raise Failure(
                f"{HOST} lacks your locale {name}, so this job would {EFFECTS[category]} in another way.\n"
                "  next: Have the package locales or glibc-locale-source installed there.\n"
                "        To accept the difference, add --env LC_ALL=C.UTF-8"
            )


def _locale_of(names: Variables, category: str) -> str:
    return names.get("LC_ALL") or names.get(category) or names.get("LANG", "")


def _is_locale(variable: str) -> bool:
    return variable == "LANG" or variable.startswith("LC_")


def _is_installed(name: str) -> bool:
    earlier = locale.setlocale(locale.LC_COLLATE)
    try:
        locale.setlocale(locale.LC_COLLATE, name)
    except (locale.Error, ValueError):
        return False
    locale.setlocale(locale.LC_COLLATE, earlier)
    return True


def _compile(run: Run, name: str) -> Optional[Path]:
    """Builds a locale from the worker's sources, once for each C library. Returns the folder that has it."""
    parts = re.fullmatch(r"(\w+)(?:\.([\w-]+))?(@\w+)?", name)
    if parts is None or not os.path.exists(f"/usr/share/i18n/locales/{parts[1]}{parts[3] or ''}"):
        return None
    library = (os.confstr("CS_GNU_LIBC_VERSION") or "").replace(" ", "-")
    target = run.store / ".locales" / f"{library}-{ARCHITECTURE}" / name
    if not (target / "LC_COLLATE").exists():
        encoding = re.sub(r"^ISO-?8859-?", "ISO-8859-", (parts[2] or "ISO-8859-1").upper().replace("UTF8", "UTF-8"))
        draft = draft_of(target)
        with suppress(OSError):
            target.parent.mkdir(parents=True, exist_ok=True)
            query(["localedef", "-i", parts[1] + (parts[3] or ""), "-f", encoding, draft], timeout=120)
            # This fails if another worker was faster.
            if (draft / "LC_COLLATE").exists():
                draft.rename(target)
        remove(draft)
    return target.parent if (target / "LC_COLLATE").exists() else None


def _apply_time_zone(env: Variables, zone: str, is_used: bool) -> None:
    env["TZ"] = zone
    # The C library takes a zone that it cannot find for UTC, without a word.
    if zone == "UTC" or re.match(r"[A-Z]{3,4}[+-]?\d", zone) or Path("/usr/share/zoneinfo", zone).exists():
        return
    of_conda = Path(env.get("CONDA_PREFIX", "/usr"), "share/zoneinfo")
    if (of_conda / zone).exists():
        env["TZDIR"] = str(of_conda)
    elif is_used:
        raise Failure(
            f"{HOST} lacks your time zone {zone}, so this job would convert times in another way.\n"
            "  next: Have the package tzdata installed there. To accept the difference, add --env TZ=UTC"
        )
