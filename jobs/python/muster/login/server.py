"""The CLI's session: one JSON message on each line. requests.ts has the parameters and results of each method.

In:   {id, method, params} or {cancel: id}
Out:  {id, event} any number of times, and then {id, result} or {id, error}
"""

import os
import signal
import sys
import threading
import traceback
from contextlib import suppress
from typing import Callable, Dict, Iterable, List

from muster.encoding import Json, format_json, snake_case
from muster.errors import Failure
from muster.login import control, follow, queue, results, submit, summary, uploads
from muster.login.site import Request, Site
from muster.programs import restore_locale

METHODS: List[Callable[..., object]] = [
    submit.prepare,
    submit.warm_up,
    submit.end_warm_up,
    submit.submit,
    uploads.compare_upload,
    uploads.write_upload,
    uploads.find_data,
    uploads.freeze_data,
    follow.follow,
    control.append_input,
    control.close_input,
    control.signal_run,
    control.cancel_run,
    summary.summarize,
    results.list_ended,
    results.collect,
    results.release,
    queue.list_runs,
    queue.list_queue,
]

_output_lock = threading.Lock()


def serve(hello: Json, messages: Iterable[Json]) -> None:
    """Handles requests concurrently. When the input ends, those that only wait are canceled, and the others finish."""
    restore_locale()
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)
    site = Site(hello["digest"], hello["names"], hello.get("store"))
    cancellations: Dict[int, threading.Event] = {}

    def respond(message: Json) -> None:
        number = message["id"]
        request = Request(site, lambda event: _send({"id": number, "event": event}), cancellations[number])
        _send({"id": number, **_call(request, message["method"], message["params"])})
        del cancellations[number]

    try:
        for message in messages:
            if "cancel" in message:
                cancellations.get(message["cancel"], threading.Event()).set()
            else:
                cancellations[message["id"]] = threading.Event()
                threading.Thread(target=respond, args=[message]).start()
    finally:
        for cancellation in list(cancellations.values()):
            cancellation.set()


def _call(request: Request, name: str, params: Json) -> Json:
    try:
        method = next(method for method in METHODS if method.__name__ == name)
        # It reports the problem itself, unless the user has chosen another folder.
        if method is not submit.prepare:
            request.site.require_private_store()
        return {"result": method(request, **snake_case(params))}
    except (Failure, OSError) as error:
        return {"error": str(error)}
    except Exception:
        return {"error": "internal error: " + " ".join(traceback.format_exc(-2).split())}


def _send(message: Json) -> None:
    with _output_lock, suppress(OSError):
        sys.stdout.buffer.write(os.fsencode(f"muster:{format_json(message)}\n"))
        sys.stdout.buffer.flush()
