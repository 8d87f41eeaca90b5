import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isInstanceName } from '@muster/clouds/cloud/instance-name.ts'
import { identifyProcess } from '@muster/runtime/process/process-identity.ts'
import { type Ended, PROJECT_ROOT, type RunningProgram, runMuster, startMuster } from '../program.ts'
import { freePort } from '../running/free-port.ts'

/** A local cloud and its agent. Its machines are `muster-agent` processes. */
export interface CloudHere extends AsyncDisposable {
  /** Contains the agent's state and settings, and the machines. */
  readonly folder: string
  /** Runs an agent command to completion. */
  command(...args: readonly string[]): Promise<Ended>
  enroll(coordinatorUrl: string, token: string): Promise<Ended>
  /** Starts the agent, or restarts it after it has exited. */
  start(): RunningProgram
  /** The agent that was started last. */
  agent(): RunningProgram
  /** Root directories of its machines. */
  roots(): readonly string[]
  /** Process IDs of its running machines. */
  processes(): Promise<readonly number[]>
}

/**
 * Creates an empty cloud whose agent is not enrolled yet.
 *
 * @param settings - extra configuration lines, placed before the driver section. They may name another driver
 * @param program - the program that each machine runs
 */
export async function createCloudHere(
  settings: readonly string[] = [],
  program = join(PROJECT_ROOT, 'bin/muster-agent'),
): Promise<CloudHere> {
  const folder = mkdtempSync(join(tmpdir(), 'muster-cloud-'))
  const machines = join(folder, 'machines')
  mkdirSync(machines)
  const config = join(folder, 'cloud-agent.conf')
  // Machines know this address: it must be the same after a restart.
  const listen = `/ip4/127.0.0.1/tcp/${await freePort()}`
  const hasDriver = settings.some((line) => line.startsWith('driver ='))
  const top = [
    ...(hasDriver ? [] : ['driver = process']),
    `state = ${join(folder, 'state')}`,
    `listen = ${listen}`,
    'log_format = human',
  ]
  const section = ['[process]', `folder = ${machines}`, `agent_program = ${program}`, 'allow_guests = on']
  writeFileSync(config, [...top, ...settings, ...(hasDriver ? [] : section), ''].join('\n'))
  let agent: RunningProgram | undefined
  const names = () => readdirSync(machines).filter(isInstanceName)
  const processes = async () => {
    const found = await Promise.all(names().map((name) => runningProcess(join(machines, name, 'instance.json'))))
    return found.filter((pid) => pid !== undefined)
  }
  return {
    folder,
    command: (...args) => runMuster('muster-cloud-agent', [...args, '--config', config]),
    enroll: (url, token) =>
      runMuster('muster-cloud-agent', ['enroll', '--coordinator', url, '--config', config], { stdin: `${token}\n` }),
    start() {
      agent = startMuster('muster-cloud-agent', ['run', '--config', config])
      return agent
    },
    agent() {
      if (agent === undefined) throw new Error('the agent was not started')
      return agent
    },
    roots: () => names().map((name) => join(machines, name, 'root')),
    processes,
    async [Symbol.asyncDispose]() {
      await agent?.stop()
      for (const pid of await processes()) process.kill(-pid, 'SIGKILL')
      rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
    },
  }
}

async function runningProcess(record: string): Promise<number | undefined> {
  try {
    const { process: known } = JSON.parse(readFileSync(record, 'utf8')) as {
      process?: { pid: number; startTicks: string }
    }
    const now = known === undefined ? undefined : await identifyProcess(known.pid)
    return now?.startTicks === known?.startTicks ? known?.pid : undefined
  } catch {
    // The machine is being created or deleted.
    return undefined
  }
}
