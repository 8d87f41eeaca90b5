import { createInterface } from 'node:readline'
import type { Duplex } from 'node:stream'

/** A connection to a QEMU control socket. It closes when QEMU exits. */
export interface Qmp {
  /** Runs a command and returns its result. @throws if QEMU rejects it */
  execute(command: string, args?: Readonly<Record<string, unknown>>): Promise<unknown>
  /** Resolves when QEMU exits or `close` is called. */
  readonly closed: Promise<void>
  close(): void
}

interface QmpResponse {
  readonly return?: unknown
  readonly error?: { readonly desc: string }
}

/** Starts a QMP session on a connected socket. @see https://www.qemu.org/docs/master/interop/qmp-spec.html */
export async function startQmp(socket: Duplex): Promise<Qmp> {
  const waiting: ((response: QmpResponse) => void)[] = []
  const lines = createInterface({ input: socket })
  lines.on('line', (line) => {
    const response = JSON.parse(line) as QmpResponse
    if ('return' in response || 'error' in response) waiting.shift()?.(response)
  })
  // The socket is reset when the VM powers off. The close handler fails any pending commands.
  lines.on('error', () => undefined)
  socket.on('error', () => undefined)
  const { promise: closed, resolve: resolveClosed } = Promise.withResolvers<void>()
  socket.on('close', () => {
    for (const response of waiting.splice(0)) response({ error: { desc: 'the machine is off' } })
    resolveClosed()
  })
  const execute = async (command: string, args: Readonly<Record<string, unknown>> = {}) => {
    if (socket.destroyed) throw new Error(`QEMU rejected ${command}: the machine is off`)
    const { promise, resolve } = Promise.withResolvers<QmpResponse>()
    waiting.push(resolve)
    socket.write(`${JSON.stringify({ execute: command, arguments: args })}\n`)
    const { error, return: result } = await promise
    if (error !== undefined) throw new Error(`QEMU rejected ${command}: ${error.desc}`)
    return result
  }
  await execute('qmp_capabilities')
  return { execute, closed, close: () => void socket.destroy() }
}
