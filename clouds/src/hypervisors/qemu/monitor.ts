import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { connect, type Socket } from 'node:net'
import { join, resolve } from 'node:path'
import { Duplex, Writable } from 'node:stream'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { type Host, VmError } from '../hypervisor.ts'
import { startQmp } from '../qmp.ts'

const SOCKET_FILE = 'monitor'
const PORT_FILE = 'monitor.port'
/** QEMU dictates this name. */
const KEY_FILE = 'keys.psk'
const KEY_IDENTITY = 'muster'
/** QEMU locks this file first, so a second QEMU in the folder exits before it touches anything. */
const PID_FILE = 'qemu.pid'
/** The limit of macOS. That of Linux is 107. */
const MAX_SOCKET_PATH_BYTES = 103
const TIMEOUT_MS = 30_000
const CONNECT_ATTEMPTS = 40
const CONNECT_RETRY_MS = 50
/** Error codes that mean that QEMU is not running, or has just exited. */
const OFF: ReadonlySet<string> = new Set(['ENOENT', 'ESRCH', 'EPERM', 'ECONNREFUSED', 'ECONNRESET'])

/**
 * Prepares the monitor of a VM that is about to start. It is a Unix socket, except on Windows: there, Node has no Unix
 * sockets and QEMU's named pipes accept only one client ever, so it is a loopback port that requires a pre-shared key.
 *
 * @returns arguments for QEMU
 */
export async function prepareMonitor({ platform }: Host, folder: string): Promise<readonly string[]> {
  if (platform !== 'windows') return ['-pidfile', PID_FILE, '-qmp', `unix:${SOCKET_FILE},server=on,wait=off`]
  const port = await findFreePort()
  await writeFile(join(folder, KEY_FILE), `${KEY_IDENTITY}:${randomBytes(32).toString('hex')}\n`, { mode: 0o600 })
  await writeFile(join(folder, PORT_FILE), `${port}`)
  return [
    ['-pidfile', PID_FILE],
    ['-object', 'tls-creds-psk,id=key,endpoint=server,dir=.'],
    ['-chardev', `socket,id=monitor,host=127.0.0.1,port=${port},server=on,wait=off,tls-creds=key`],
    ['-mon', 'chardev=monitor,mode=control'],
  ].flat()
}

/** Whether the VM's QEMU is running. It does not wait for a response, since the monitor serves one client at a time. */
export async function isListening(host: Host, folder: string): Promise<boolean> {
  try {
    const socket = await connectTo(host, folder)
    socket.destroy()
    return true
  } catch (error) {
    if (systemCode(error) === 'EAGAIN') return true
    if (OFF.has(systemCode(error) ?? '')) return false
    throw monitorError(error)
  }
}

/** Runs one QMP command. @returns its result @throws {VmError} hypervisor-failed */
export async function execute(
  host: Host,
  folder: string,
  command: string,
  signal: AbortSignal,
  args: Readonly<Record<string, unknown>> = {},
): Promise<unknown> {
  const deadline = timeoutSignal(host.clock, TIMEOUT_MS, signal)
  let socket: Socket | undefined
  try {
    socket = await connectTo(host, folder)
    if (host.platform === 'windows') socket = await authenticate(socket, folder)
    deadline.signal.throwIfAborted()
    deadline.signal.addEventListener('abort', () => socket?.destroy())
    const qmp = await startQmp(host.platform === 'windows' ? writingBytewise(socket) : socket)
    return await qmp.execute(command, args)
  } catch (error) {
    signal.throwIfAborted()
    throw monitorError(deadline.signal.reason ?? error)
  } finally {
    deadline.cancel()
    socket?.destroy()
  }
}

/**
 * Retries while QEMU's process exists: it may be starting or exiting, or its backlog of one connection may be full,
 * which macOS reports as a refusal. The retries end because the process ID may have been reused since a crash.
 */
async function connectTo(host: Host, folder: string): Promise<Socket> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await connectOnce(host, folder)
    } catch (error) {
      if (attempt === CONNECT_ATTEMPTS) throw error
      if (systemCode(error) !== 'EAGAIN') await requireProcess(folder)
      await host.clock.sleep(CONNECT_RETRY_MS)
    }
  }
}

/** @throws ENOENT, ESRCH or EPERM unless the PID file names a process of this user */
async function requireProcess(folder: string): Promise<void> {
  process.kill(Number(await readFile(join(folder, PID_FILE), 'utf8')), 0)
}

async function connectOnce({ platform }: Host, folder: string): Promise<Socket> {
  if (platform === 'windows') {
    // Once QEMU is gone, its port may belong to another program.
    await requireProcess(folder)
    return await connected(connect(Number(await readFile(join(folder, PORT_FILE), 'utf8')), '127.0.0.1'))
  }
  const path = resolve(folder, SOCKET_FILE)
  if (Buffer.byteLength(path) <= MAX_SOCKET_PATH_BYTES) return await connected(connect(path))
  // Not in TMPDIR, which may be long too.
  const shortFolder = await mkdtemp('/tmp/muster-')
  try {
    await symlink(path, join(shortFolder, SOCKET_FILE))
    return await connected(connect(join(shortFolder, SOCKET_FILE)))
  } finally {
    await rm(shortFolder, { recursive: true })
  }
}

async function connected(socket: Socket): Promise<Socket> {
  await once(socket, 'connect')
  // QEMU resets the connection when it exits.
  return socket.on('error', () => undefined)
}

async function authenticate(socket: Socket, folder: string): Promise<Socket> {
  const tls = await import('node:tls')
  const line = await readFile(join(folder, KEY_FILE), 'utf8')
  const psk = Buffer.from(line.slice(KEY_IDENTITY.length + 1).trim(), 'hex')
  return tls.connect({
    socket,
    // Pre-shared keys are tied to SHA-256.
    ciphers: 'TLS_AES_128_GCM_SHA256',
    pskCallback: () => ({ identity: KEY_IDENTITY, psk }),
    // The key authenticates both sides. There is no certificate.
    checkServerIdentity: () => undefined,
  })
}

/** The monitor reads one byte at a time, and QEMU 7.2 then overlooks the rest of a TLS record. */
function writingBytewise(socket: Socket): Duplex {
  const writable = new Writable({
    async write(chunk: Buffer, _encoding, done) {
      for (const byte of chunk) await new Promise((written) => socket.write(Buffer.of(byte), written))
      done()
    },
  })
  // @ts-expect-error Node documents a pair of its own streams, but @types/node lists only web streams.
  const duplex = Duplex.from({ readable: socket, writable })
  socket.once('close', () => duplex.destroy())
  return duplex
}

function monitorError(cause: unknown): VmError {
  return new VmError('hypervisor-failed', `Cannot control QEMU: ${messageOf(cause)}`, {
    cause,
    hint: `Try again. If QEMU hangs, end its process, whose ID is in ${PID_FILE} in the VM's folder.`,
  })
}
