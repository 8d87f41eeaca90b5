import { rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { CliDeps } from '../deps.ts'
import { openSecretUrl, pathForBrowser } from '../platform/platform.ts'
import { type Connection, reconnecting } from './connection.ts'
import { statePath } from './local-state.ts'

/** A running Jupyter server. */
export interface NotebookServer {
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
  deps: CliDeps,
  connection: Connection,
  server: NotebookServer,
  opensBrowser: boolean,
): Promise<void> {
  const { terminal, environment } = deps
  const local = await freePort(JUPYTER_PORT).catch(() => freePort(0))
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

  const ports = { local, node: server.node, remote: server.port }
  try {
    await Promise.all([show(), reconnecting({ ...deps, signal }, server.node, () => connection.forward(ports, signal))])
  } finally {
    failed.abort()
    await rm(page, { force: true })
  }
}

async function responds({ clock, signal, fetch }: CliDeps, origin: string): Promise<boolean> {
  const limit = timeoutSignal(clock, PROBE.timeoutMs, signal)
  try {
    // This route needs no token.
    const response = await fetch(`${origin}/api`, {
      method: 'GET',
      headers: {},
      redirect: 'manual',
      credentials: 'same-origin',
      signal: limit.signal,
    })
    await response.body?.cancel()
    return response.ok
  } catch {
    return false
  } finally {
    limit.cancel()
  }
}

function freePort(port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer().once('error', reject)
    server.listen(port, '127.0.0.1', () => {
      const address = server.address()
      server.close(() => resolve(typeof address === 'object' && address !== null ? address.port : port))
    })
  })
}
