import { join } from 'node:path'
import { PROJECT_ROOT, type RunningProgram } from '../program.ts'
import { type Person, signUp } from '../running/account.ts'
import { until } from '../until.ts'
import type { RigHost } from './rig-host.ts'
import { openWindow } from './window.ts'

/** Where the coordinator of a lab listens for the API. */
const API_PORT = 8080
/** The mesh port. It is fixed so that a restarted coordinator keeps its address. */
const MESH_PORT = 4001
const START_LIMIT_MS = 120_000

/** `bin/muster-coordinator serve` on a host, used through its API. */
export interface RigCoordinator {
  readonly host: RigHost
  /** Of its API, as this process reaches it. */
  readonly url: string
  /** Multiaddr of its mesh node. */
  readonly meshAddress: string
  readonly person: Person
  program(): RunningProgram
  /** `kill -9`. */
  kill(): Promise<void>
  /** Restarts it with the same data and ports, and resolves when it responds. */
  start(): Promise<void>
  close(): Promise<void>
}

/** Starts it, with an account. @param folder - for its data */
export async function startRigCoordinator(host: RigHost, folder: string): Promise<RigCoordinator> {
  const way = await openWindow(host, API_PORT, join(folder, 'window'))
  const url = `http://127.0.0.1:${way.port}`
  const meshAddress = `/ip4/${host.address}/tcp/${MESH_PORT}`
  const args = [
    'serve',
    ...['--registration', 'open'],
    ...['--listen', `127.0.0.1:${API_PORT}`],
    ...['--data', join(folder, 'data')],
    ...['--public-url', url],
    ...['--mesh-listen', meshAddress],
  ]
  let program = host.start(join(PROJECT_ROOT, 'bin/muster-coordinator'), args)
  await waitUntilReady(url, program)
  const person = await signUp(url)
  return {
    host,
    url,
    meshAddress,
    person,
    program: () => program,
    async kill() {
      await program.stop('SIGKILL')
    },
    async start() {
      program = host.start(join(PROJECT_ROOT, 'bin/muster-coordinator'), args)
      await waitUntilReady(url, program)
    },
    async close() {
      await program.stop()
      await way.close()
    },
  }
}

async function waitUntilReady(url: string, program: RunningProgram): Promise<void> {
  const poll = async () => {
    if (program.child.exitCode !== null)
      throw new Error(`the coordinator ended:\n${program.stdout()}${program.stderr()}`)
    const response = await fetch(`${url}/readyz`).catch(() => undefined)
    await response?.body?.cancel()
    return response?.ok === true ? true : undefined
  }
  await until('the coordinator to be ready', poll, { timeoutMs: START_LIMIT_MS })
}
