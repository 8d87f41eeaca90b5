import { once } from 'node:events'
import {
  chmodSync,
  closeSync,
  constants,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { connect, type Server, type Socket } from 'node:net'
import { basename, dirname, join } from 'node:path'

/** Creates a world-readable runtime directory. An existing one is left unchanged. */
export function prepareRuntimeDirectory(path: string): void {
  // Set the mode again, because the daemon's umask may be strict.
  if (mkdirSync(path, { recursive: true, mode: 0o755 }) !== undefined) chmodSync(path, 0o755)
}

/*
 * Socket paths are limited to 107 bytes, and the root may be nested deeper than that, so sockets are addressed through
 * an open handle of their directory.
 */
function openDirectory(path: string) {
  const handle = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY)
  return { pathOf: (name: string) => `/proc/self/fd/${handle}/${name}`, close: () => closeSync(handle) }
}

/**
 * Listens on a socket that only its owner can use. The socket is created in a private directory and then moved, so
 * other users can never connect. A stale socket is replaced.
 *
 * @returns a function that removes the socket, unless another daemon has replaced it
 */
export async function listenAtSocket(server: Server, path: string): Promise<() => void> {
  const name = basename(path)
  prepareRuntimeDirectory(dirname(path))
  const closed = mkdtempSync(join(dirname(path), '.control-'))
  const directory = openDirectory(closed)
  try {
    server.listen(directory.pathOf(name))
    await once(server, 'listening')
    chmodSync(join(closed, name), 0o600)
    renameSync(join(closed, name), path)
  } catch (error) {
    server.close()
    directory.close()
    throw error
  } finally {
    rmSync(closed, { recursive: true, force: true })
  }
  const own = lstatSync(path).ino
  return () => {
    // The handle must outlive the server, which unlinks its socket through this path.
    directory.close()
    if (lstatSync(path, { throwIfNoEntry: false })?.ino === own) rmSync(path, { force: true })
  }
}

/** Connects to the daemon at a socket. @throws the failed system call; the signal's reason */
export async function connectToSocket(path: string, signal: AbortSignal): Promise<Socket> {
  const directory = openDirectory(dirname(path))
  const socket = connect({ path: directory.pathOf(basename(path)) })
  try {
    await once(socket, 'connect', { signal })
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  } finally {
    directory.close()
  }
}
