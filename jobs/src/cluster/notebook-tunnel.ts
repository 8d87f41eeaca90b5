import { once, setMaxListeners } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { addAbortSignal, pipeline } from 'node:stream'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { requestStatus } from '@muster/runtime/http/transport.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { openSecretUrl, pathForBrowser } from '@muster/runtime/workstation/platform.ts'
import { socketsFolder } from '@muster/runtime/workstation/shared-login.ts'
import type { ComputerDeps } from '../deps.ts'
import { statePath } from '../laptop/local-state.ts'
import { reconnecting } from './connection.ts'
import type { Connection } from './connection-types.ts'
import { LOCALHOST } from './local-connection.ts'

/** A running Jupyter server. */
export interface NotebookServer {
  /** `localhost` on a plain machine. */
  readonly node: string
  /** On the worker's loopback. */
  readonly port: number
  readonly token: string
}

const JUPYTER_PORT = 8888
const PROBE = { intervalMs: 300, timeoutMs: 5000 } as const

/**
 * Keeps a tunnel to a notebook open until `deps.signal` aborts, and shows its address once it responds.
 *
 * @throws the signal's reason; {CliError} job-failed - ssh to the worker is refused
 */
export async function serveNotebook(
  deps: ComputerDeps,
  connection: Connection,
  server: NotebookServer,
  opensBrowser: boolean,
): Promise<void> {
  const { terminal, environment } = deps
  const local = await findFreePort(JUPYTER_PORT)
  const origin = `http://127.0.0.1:${local}`
  const url = `${origin}/lab?token=${server.token}`
  const page = await pathForBrowser(environment, statePath(deps, `notebook-${local}.html`))
  const failed = new AbortController()
  const signal = AbortSignal.any([deps.signal, failed.signal])

  async function show(): Promise<void> {
    while (!(await responds({ ...deps, signal }, origin))) await deps.clock.sleep(PROBE.intervalMs, signal)
    terminal.report(`JupyterLab is ready: ${url}`, { url })
    terminal.note('Press Ctrl-C to end the job and fetch the files that you have saved.')
    if (opensBrowser) await openSecretUrl(environment, url, page)
  }

  const folder = await mkdtemp(join(socketsFolder(), 'muster-'))
  const ports = { local: join(folder, 's'), node: server.node, remote: server.port }
  const name = server.node === LOCALHOST ? connection.host : server.node
  try {
    await listenForBrowser(local, ports.local, signal)
    await Promise.all([show(), reconnecting({ ...deps, signal }, name, () => connection.forward(ports, signal))])
  } finally {
    failed.abort()
    await rm(folder, { recursive: true, force: true })
    await rm(page, { force: true })
  }
}

async function responds({ clock, signal }: ComputerDeps, origin: string): Promise<boolean> {
  const limit = timeoutSignal(clock, PROBE.timeoutMs, signal)
  try {
    // This route needs no token.
    return (await requestStatus(`${origin}/api`, { signal: limit.signal })) === 200
  } catch {
    return false
  } finally {
    limit.cancel()
  }
}

/**
 * Passes the connections to a loopback port on to a Unix socket, if they address it as 127.0.0.1. Cookies ignore ports,
 * so under the name `localhost` the cluster would receive the session of `muster open`.
 */
export async function listenForBrowser(port: number, socket: string, signal: AbortSignal): Promise<void> {
  const server = createServer((browser) => {
    addAbortSignal(signal, browser).on('error', () => undefined)
    // A browser sends Host near the start of a request, and never reuses a connection for another host.
    browser.once('data', (start) => {
      if (/^host: *(\S+)\r$/im.exec(start.toString())?.[1] !== `127.0.0.1:${port}`) {
        browser.end(`HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\nUse http://127.0.0.1:${port}\n`)
        return
      }
      browser.pause().unshift(start)
      pipeline(browser, connect(socket), browser, () => undefined)
    })
  })
  // There is one for each connection.
  setMaxListeners(0, signal)
  await once(server.listen({ port, host: '127.0.0.1', signal }), 'listening', { signal })
}
