import { once } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PID_FILE, readText } from '@muster/local-vm/computer/listener.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { openComputer } from '@muster/protocol/orders/owned-computer.ts'
import { claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { parsePin } from '@muster/protocol/pairing/pin.ts'
import { identifyProcess } from '@muster/runtime/process/process-identity.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { outputOf, PROJECT_ROOT, type RunningProgram, startProgram } from '../program.ts'
import { until } from '../until.ts'

const WAITING = { clock: systemClock, signal: new AbortController().signal }

/** Waits for the PIN that `muster vm register` prints. */
export function pinOf(program: RunningProgram): Promise<string> {
  return until('a PIN', () => {
    if (program.child.exitCode !== null) throw new Error(program.stderr())
    return /PIN: (\S{9})/.exec(program.stderr())?.[1]
  })
}

/** Enters a PIN as the browser does. @returns the machine ID */
export async function enterPin(client: OwnerClient, pin: string): Promise<string> {
  const claimed = await claimMachine({ api: client.api, pin: parsePin(pin), random: systemRandom, ...WAITING })
  await claimed.connect()
  return (await claimed.introduce(client)).machineId
}

/** Waits until a process has exited. */
export async function untilExited(pid: number): Promise<void> {
  await until(`process ${pid} to exit`, async () => (await identifyProcess(pid)) === undefined || undefined)
}

/**
 * A home folder for the real CLI, without a service manager. Its image server never responds, so a new VM stays in its
 * first step and nothing boots.
 *
 * @param programs - a folder with the built CLI
 */
export async function createHome(server: string, programs = process.env['MUSTER_PROGRAMS']) {
  const home = mkdtempSync(join(tmpdir(), 'muster-home-'))
  const mirror = createServer().listen(0, '127.0.0.1')
  await once(mirror, 'listening')
  // Any executable will do, because no VM runs it.
  symlinkSync('/bin/true', join(home, 'muster-agent'))
  const env = {
    HOME: home,
    PATH: process.env['PATH'] ?? '',
    NODE_COMPILE_CACHE: join(PROJECT_ROOT, '.cache/node'),
    MUSTER_SERVER: server,
    MUSTER_PROGRAMS: home,
    MUSTER_EMULATE: '1',
    MUSTER_IMAGE_MIRROR: `http://127.0.0.1:${(mirror.address() as AddressInfo).port}`,
  }
  const cli = programs ? [join(programs, 'muster')] : [process.execPath, join(PROJECT_ROOT, 'cli/src/main.ts')]
  const assignments = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  const start = (...args: readonly string[]) => startProgram('env', ['-i', ...assignments, ...cli, ...args])
  const listenerPid = () => Number(readText(join(home, '.local/state/muster/computer', PID_FILE)))
  return {
    env,
    start,
    listenerPid,
    async register(client: OwnerClient, ...options: readonly string[]) {
      const program = start('vm', 'register', ...options)
      const id = await enterPin(client, await pinOf(program))
      await outputOf(program)
      const keys = client.keysOf((await client.api.machines.get(id)).value)
      return { keys, computer: openComputer(client, keys, WAITING) }
    },
    async [Symbol.asyncDispose]() {
      const pid = listenerPid()
      rmSync(join(home, '.local/state/muster/computer', PID_FILE), { force: true })
      await untilExited(pid)
      mirror.close().closeAllConnections()
      rmSync(home, { recursive: true, force: true, maxRetries: 3 })
    },
  }
}
