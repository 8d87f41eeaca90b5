"""relay.py OWN HEAD: forwards slurmctld's port from the address OWN to HEAD, in the background.

Slurm takes a node's address from the connection that registers it, and Linux would open that from 127.0.0.1. Through
the relay, it comes from the worker's own address.
"""

import contextlib
import os
import socket
import sys
import threading

SLURMCTLD_PORT = 6817


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def forward(near, own, head):
    with contextlib.suppress(OSError), near, socket.socket() as far:
        far.bind((own, 0))
        far.connect((head, SLURMCTLD_PORT))
        responses = threading.Thread(target=copy, args=(far, near))
        responses.start()
        copy(near, far)
        responses.join()


def main(own, head):
    server = socket.create_server((own, SLURMCTLD_PORT))
    # The caller continues once the port is open.
    if os.fork():
        return
    while True:
        threading.Thread(target=forward, args=(server.accept()[0], own, head)).start()


main(*sys.argv[1:])
