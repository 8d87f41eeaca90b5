import { mkdir, rm } from 'node:fs/promises'
import { availableParallelism, totalmem } from 'node:os'
import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { isRunning, type ProcessIdentity } from '@muster/runtime/process/process-identity.ts'
import {
  killProcess,
  loopbackAddressOf,
  readConsole,
  startAgent,
  writeMachineRoot,
} from '@muster/runtime/process/simulated-machine.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { HostError } from './host-error.ts'
import type { InstanceRuntime, LendingLimits } from './instance-runtime.ts'

/** Options of `createProcessRuntime`. */
export interface ProcessRuntimeOptions {
  readonly clock: Clock
  /** Parent of the instances' folders. */
  readonly folder: string
  limits(): LendingLimits
}

/** It is looked up in PATH. */
const PROGRAM = 'muster-agent'
/** Has the instance's process, if it was started. It is written last, so its presence means that creation has completed. */
const INSTANCE_FILE = 'instance.json'
const Instance = Type.Object({
  process: Type.Optional(Type.Object({ pid: Type.Integer(), startTicks: Type.String() })),
})
const FORMAT = storedFormat('vm-agent/process-instance', Instance, {
  recovery: 'Stop the simulated worker, and remove its folder.',
})

/** The runtime of a machine that is only a tree, as in the demo. Its instances are those of the `process` driver. */
export function createProcessRuntime({ clock, folder, limits }: ProcessRuntimeOptions): InstanceRuntime {
  const fileOf = (name: string) => join(folder, name, INSTANCE_FILE)
  const read = (name: string) => readStoredFile(fileOf(name), FORMAT)
  const findProcess = async (name: string) => {
    const { process } = (await read(name)) ?? {}
    return process !== undefined && (await isRunning(process)) ? process : undefined
  }
  const stop = async (name: string) => {
    const process = await findProcess(name)
    if (process !== undefined && !(await killProcess(process, clock)))
      throw new HostError('host-failed', `Process ${process.pid} did not exit`)
  }
  return {
    async survey() {
      const { cpus = availableParallelism(), memoryMiB = Math.floor(totalmem() / 2 ** 21), diskGiB = 1 } = limits()
      return {
        capacity: { cpus, memoryMiB, diskGiB, architecture: process.arch === 'arm64' ? 'arm64' : 'x86_64' },
        warnings: ['This machine is simulated: its worker is a process, and nothing enforces these limits'],
        ...{ steps: [], problems: [], takenUids: [], address: undefined },
      }
    },
    prepare: async () => undefined,
    async list() {
      const instances = (await namesIn(folder)).map(async (name) =>
        (await read(name)) === undefined
          ? []
          : { name, isRunning: (await findProcess(name)) !== undefined, isOutdated: false },
      )
      return (await Promise.all(instances)).flat()
    },
    async create({ name, userData }) {
      if ((await read(name)) !== undefined) return
      await mkdir(join(folder, name), { recursive: true, mode: 0o700 })
      await writeMachineRoot(join(folder, name, 'root'), { name, userData })
      await replaceFile(fileOf(name), '{}')
    },
    async start(name) {
      if ((await findProcess(name)) !== undefined) return
      const saveProcess = (process: ProcessIdentity) => replaceFile(fileOf(name), JSON.stringify({ process }))
      if (await startAgent(PROGRAM, { folder: join(folder, name), address: loopbackAddressOf(name), saveProcess }))
        return
      throw new HostError('host-unsuitable', `${PROGRAM}, which simulates the worker, was not found`, {
        hint: "Put it on the PATH of the machine's agent.",
      })
    },
    stop,
    async delete(name) {
      await stop(name)
      await rm(fileOf(name), { force: true })
      await rm(join(folder, name), { recursive: true, force: true, maxRetries: 5 })
    },
    console: (name) => readConsole(join(folder, name)),
    release: () => rm(folder, { recursive: true, force: true }),
  }
}
