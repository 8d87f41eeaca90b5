import { createWriteStream } from 'node:fs'
import { chmod, mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { freePort } from '../free-port.ts'
import { type RunningProgram, startProgram } from '../program.ts'
import type { WorldAccount } from '../seed.ts'
import { WorldError } from '../world-error.ts'

/** A cloud whose machines are agents on this computer, with the cloud agent that makes them. */
export interface WorldCloud {
  readonly name: string
  /** Below it is a folder for each machine. */
  readonly machinesFolder: string
  readonly agent: RunningProgram
  /** Ends the agent, then its machines, which would outlive it. */
  stop(): Promise<void>
}

/** How a cloud is started. */
export interface WorldCloudOptions {
  readonly account: Pick<WorldAccount, 'api' | 'inSession'>
  readonly binFolder: string
  /** Everything of the cloud; that of an earlier time goes on. */
  readonly folder: string
  readonly name: string
  /** Port of the web servers on its machines. */
  readonly webPort: number
  /** Folder of the queue for which its workers run jobs. */
  readonly queueFolder: string
  readonly signal: AbortSignal
}

const MAX_MACHINES = 12

/** Makes the cloud known to the coordinator, lets its agent enroll, and starts it. @throws {WorldError} cloud-failed */
export async function startCloud(options: WorldCloudOptions): Promise<WorldCloud> {
  const { folder, name, signal } = options
  const machinesFolder = join(folder, 'machines')
  const lockFile = join(folder, 'running')
  await mkdir(machinesFolder, { recursive: true, mode: 0o700 })
  const power = startProgram({ ...SILENT, name: `power of ${name}`, program: 'sleep', args: ['infinity'] })
  try {
    const machineProgram = await writeMachineProgram(options, lockFile, power.pid)
    const config = join(folder, 'cloud-agent.conf')
    await writeFile(config, await settingsOf(folder, machinesFolder, machineProgram))
    await enroll(options, config)
    signal.throwIfAborted()
    const agent = startAgent(options, ['run', '--config', config])
    return {
      name,
      machinesFolder,
      agent,
      async stop() {
        await Promise.all([agent.stop(), power.stop()])
        // Machines hold the lock: it is free when the last one has ended.
        await startProgram({ ...SILENT, name: 'flock', program: 'flock', args: [lockFile, 'true'] }).ended
      },
    }
  } catch (error) {
    await power.stop()
    throw error
  }
}

const SILENT = { onOutput: () => undefined, onError: () => undefined }

async function settingsOf(folder: string, machinesFolder: string, machineProgram: string): Promise<string> {
  const lines = [
    'driver = process',
    `state = ${join(folder, 'state')}`,
    `listen = /ip4/127.0.0.1/tcp/${await freePort(0)}`,
    'relay = off',
    'log_format = human',
    '',
    '[process]',
    `folder = ${machinesFolder}`,
    `agent_program = ${machineProgram}`,
    `max_machines = ${MAX_MACHINES}`,
  ]
  return `${lines.join('\n')}\n`
}

/** `machine.sh` with its settings: a cloud agent starts one program, and knows nothing of them. */
async function writeMachineProgram(options: WorldCloudOptions, lockFile: string, power: number): Promise<string> {
  const { folder, binFolder, webPort, queueFolder } = options
  const path = join(folder, 'machine')
  const code = import.meta.dirname
  const settings = {
    WORLD_AGENT: join(binFolder, 'muster-agent'),
    WORLD_LOCK: lockFile,
    WORLD_POWER: power,
    WORLD_NODE: process.execPath,
    WORLD_CODE: code,
    WORLD_WEB_PORT: webPort,
    WORLD_QUEUE: queueFolder,
  }
  const lines = Object.entries(settings).map(([name, value]) => `export ${name}=${quoteShell(String(value))}`)
  await writeFile(path, ['#!/bin/sh', ...lines, `exec sh ${quoteShell(join(code, 'machine.sh'))} "$@"`, ''].join('\n'))
  await chmod(path, 0o700)
  return path
}

/** Also for an agent of an earlier time: the coordinator may have another address now. */
async function enroll(options: WorldCloudOptions, config: string): Promise<void> {
  const { account, folder, name, signal } = options
  const { api } = account
  const [known] = (await api.clouds.list({ name, signal })).items
  const { token } =
    known === undefined
      ? await api.clouds.create({ name }, { signal })
      : await account.inSession(({ clouds }) => clouds.renewToken(known.id, { signal }))
  const path = join(folder, 'token')
  await writeFile(path, token, { mode: 0o600 })
  const args = ['enroll', '--config', config, '--coordinator', api.baseUrl, '--token-file', path]
  const program = startAgent(options, args)
  const stop = () => void program.stop()
  signal.addEventListener('abort', stop, { once: true })
  const code = await program.ended.finally(() => signal.removeEventListener('abort', stop))
  await rm(path, { force: true })
  signal.throwIfAborted()
  if (code === EXIT.done) return
  const hint = `See ${join(folder, 'cloud-agent.log')}; npm start -- --data DIR keeps it.`
  throw new WorldError('cloud-failed', `The agent of the cloud ${name} could not enroll`, { hint })
}

/** Its output goes to `cloud-agent.log` in the folder of the cloud. */
function startAgent({ binFolder, folder }: WorldCloudOptions, args: readonly string[]): RunningProgram {
  const log = createWriteStream(join(folder, 'cloud-agent.log'), { flags: 'a', mode: 0o600 })
  const keep = (line: string) => void log.write(`${line}\n`)
  const program = join(binFolder, 'muster-cloud-agent')
  const agent = startProgram({ name: 'cloud agent', program, args, onOutput: keep, onError: keep })
  void agent.ended.finally(() => log.end()).catch(() => undefined)
  return agent
}
