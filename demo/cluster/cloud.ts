import { createWriteStream } from 'node:fs'
import { chmod, mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { joinEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { DemoError } from '../demo-error.ts'
import { type RunningProgram, startProgram } from '../program.ts'
import type { DemoAccount } from '../seed.ts'

/** A local cloud and its cloud agent. Its machines are VM agent processes. */
export interface DemoCloud {
  readonly name: string
  /** Contains one folder per machine. */
  readonly machinesFolder: string
  readonly agent: RunningProgram
  /** Stops the cloud agent and its machines, which would otherwise outlive it. */
  stop(): Promise<void>
}

/** Options for `startCloud`. */
export interface DemoCloudOptions {
  readonly account: Pick<DemoAccount, 'api' | 'client' | 'inSession'>
  readonly binFolder: string
  /** Holds all of the cloud's state. State from a previous run is reused. */
  readonly folder: string
  readonly name: string
  /** The made-up price of a machine, in EUR per hour. */
  readonly price: number
  /** Port of the web servers on its machines. */
  readonly webPort: number
  /** Folder of the job queue that the workers serve. */
  readonly queueFolder: string
  readonly signal: AbortSignal
}

const MAX_MACHINES = 12

/** Registers the cloud with the coordinator, then enrolls and starts its agent. @throws {DemoError} cloud-failed */
export async function startCloud(options: DemoCloudOptions): Promise<DemoCloud> {
  const { folder, name, signal } = options
  const machinesFolder = join(folder, 'machines')
  const lockFile = join(folder, 'running')
  await mkdir(machinesFolder, { recursive: true, mode: 0o700 })
  const power = startProgram({ ...SILENT, name: `power of ${name}`, program: 'sleep', args: ['infinity'] })
  try {
    const machineProgram = await writeMachineProgram(options, lockFile, power.pid)
    const config = join(folder, 'cloud-agent.conf')
    await writeFile(config, await settingsOf(options, machinesFolder, machineProgram))
    await enroll(options, config)
    signal.throwIfAborted()
    const agent = startAgent(options, ['run', '--config', config])
    return {
      name,
      machinesFolder,
      agent,
      async stop() {
        await Promise.all([agent.stop(), power.stop()])
        // Each machine holds a shared lock, so this returns once the last one has exited.
        await startProgram({ ...SILENT, name: 'flock', program: 'flock', args: [lockFile, 'true'] }).ended
      },
    }
  } catch (error) {
    await power.stop()
    throw error
  }
}

const SILENT = { onOutput: () => undefined, onError: () => undefined }

async function settingsOf(
  { folder, price }: DemoCloudOptions,
  machinesFolder: string,
  machineProgram: string,
): Promise<string> {
  const lines = [
    'driver = process',
    `state = ${join(folder, 'state')}`,
    `listen = /ip4/127.0.0.1/tcp/${await findFreePort()}`,
    'relay = off',
    // Shortened for the demo, so that a killed machine is replaced while the user watches.
    'silent_seconds = 45',
    'log_format = human',
    '',
    '[process]',
    `folder = ${machinesFolder}`,
    `agent_program = ${machineProgram}`,
    `max_machines = ${MAX_MACHINES}`,
    `price = ${price}`,
  ]
  return `${lines.join('\n')}\n`
}

/** Writes a wrapper that passes settings to `machine.sh`, because the process driver can only run a bare program. */
async function writeMachineProgram(options: DemoCloudOptions, lockFile: string, power: number): Promise<string> {
  const { folder, binFolder, webPort, queueFolder } = options
  const path = join(folder, 'machine')
  const code = import.meta.dirname
  const settings = {
    DEMO_AGENT: join(binFolder, 'muster-agent'),
    DEMO_LOCK: lockFile,
    DEMO_POWER: power,
    DEMO_NODE: process.execPath,
    DEMO_CODE: code,
    DEMO_WEB_PORT: webPort,
    DEMO_QUEUE: queueFolder,
  }
  const lines = Object.entries(settings).map(([name, value]) => `export ${name}=${quoteShell(String(value))}`)
  await writeFile(path, ['#!/bin/sh', ...lines, `exec sh ${quoteShell(join(code, 'machine.sh'))} "$@"`, ''].join('\n'))
  await chmod(path, 0o700)
  return path
}

/** Also re-enrolls an agent from a previous run, since the coordinator's URL may have changed. */
async function enroll(options: DemoCloudOptions, config: string): Promise<void> {
  const { account, folder, name, signal } = options
  const { api } = account
  const [known] = (await api.clouds.list({ name, signal })).items
  const { token } =
    known === undefined
      ? await api.clouds.create({ name }, { signal })
      : await account.inSession(({ clouds }) => clouds.renewToken(known.id, { signal }))
  const path = join(folder, 'token')
  await writeFile(path, joinEnrollmentToken(token, account.client.keyring()), { mode: 0o600 })
  const args = ['enroll', '--config', config, '--coordinator', api.baseUrl, '--token-file', path]
  const program = startAgent(options, args)
  const stop = () => void program.stop()
  signal.addEventListener('abort', stop, { once: true })
  const code = await program.ended.finally(() => signal.removeEventListener('abort', stop))
  await rm(path, { force: true })
  signal.throwIfAborted()
  if (code === EXIT.done) return
  const hint = `See ${join(folder, 'cloud-agent.log')}. Use npm start -- --data DIR to keep the log.`
  throw new DemoError('cloud-failed', `The agent for the cloud ${name} failed to enroll`, { hint })
}

/** Runs the cloud agent, logging to `cloud-agent.log` in the cloud's folder. */
function startAgent({ binFolder, folder }: DemoCloudOptions, args: readonly string[]): RunningProgram {
  const log = createWriteStream(join(folder, 'cloud-agent.log'), { flags: 'a', mode: 0o600 })
  const keep = (line: string) => void log.write(`${line}\n`)
  const program = join(binFolder, 'muster-cloud-agent')
  const agent = startProgram({ name: 'cloud agent', program, args, onOutput: keep, onError: keep })
  void agent.ended.finally(() => log.end()).catch(() => undefined)
  return agent
}
