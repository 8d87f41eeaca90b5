import { formatCount } from '@muster/protocol/format/count.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { InvalidArgumentError } from 'commander'

/** What a job requests. */
export interface Resources {
  readonly cpus?: number
  /** In MiB. */
  readonly memory?: number
  /** `COUNT` or `MODEL:COUNT`. A count below 1 is a share of one GPU. */
  readonly gpus?: string
  /** In minutes. */
  readonly time?: number
  /** Workers of an MPI job. The other resources are then for each of them. */
  readonly nodes?: number
}

/** The size of a worker, running or yet to be launched. */
export interface WorkerSize {
  readonly cpus: number
  readonly memoryMiB: number
  readonly gpus: number
  readonly gpuModel: string | undefined
}

/** Parses `--time` into minutes. Slurm's `A:B` is refused, because it means minutes and seconds. */
export function parseTime(text: string): number {
  const match =
    /^(?:(\d{1,4})d)?(?:(\d{1,5})h)?(?:(\d{1,6})m)?(?:(\d{1,7})s)?$/.exec(text) ??
    /^(?:(\d{1,4})-)?(\d{1,5}):(\d\d):(\d\d)$/.exec(text)
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = (match ?? []).slice(1).map((part) => Number(part ?? 0))
  const total = days * 1440 + hours * 60 + minutes + Math.ceil(seconds / 60)
  if (total > 0) return total
  throw new InvalidArgumentError('Expected a duration, such as 30m, 2h, 1d12h or 02:30:00.')
}

/** Validates `--gpus`. */
export function parseGpus(text: string): string {
  if (/^([a-z][\w.-]{0,63}:)?([1-9]\d{0,2}|0?\.(?!0+$)\d{1,6})$/i.test(text)) return text
  throw new InvalidArgumentError(
    'Expected a count, a share of one GPU such as 0.25, or a model and a count such as a100:2.',
  )
}

/** For a batch system that hands out only whole GPUs. @throws {CliError} usage */
export function requireWholeGpus(batchSystem: string, { gpus }: Resources): void {
  if (gpus === undefined || Number.isInteger(Number(gpus.split(':').at(-1)))) return
  throw new CliError('usage', `Muster cannot request a share of a GPU from ${batchSystem}`, {
    hint: "Use --gpus 1. Shares work on Muster's Slurm clusters, and on a machine without a batch system.",
  })
}

/** Formats MiB as `--memory` takes them, rounded down. */
export function formatMemory(mib: number): string {
  return mib < 1024 ? `${Math.floor(mib)}M` : `${Math.floor((mib * 10) / 1024) / 10}G`
}

/** Parses CPUs, MiB and generic resources, as the cluster lists them. */
export function parseWorkerSize([cpus, memory, gres = '']: readonly string[]): WorkerSize {
  const [, gpuModel, gpus = 0] = /gpu:(?:([a-z][\w.-]*):)?(\d+)/i.exec(gres) ?? []
  return { cpus: Number(cpus), memoryMiB: Number(memory), gpus: Number(gpus), gpuModel }
}

/** Whether a worker is large enough. GPU models are left to the batch system. */
export function fits({ cpus = 1, memory = 0, gpus = '0' }: Resources, worker: WorkerSize): boolean {
  return cpus <= worker.cpus && memory <= worker.memoryMiB && Number(gpus.split(':').at(-1)) <= worker.gpus
}

/** What no worker is or has, for a job that fits none of them, and what to do about it. */
export function explainMisfit({ gpus }: Resources, workers: readonly WorkerSize[]) {
  if (gpus !== undefined && workers.every((worker) => worker.gpus === 0))
    return {
      problem: 'has GPUs',
      remedy: `Leave out --gpus, or add a service with "gpus" in its flavor to the cluster's definition.`,
    }
  return {
    problem: 'is large enough for this job',
    remedy: "Request less, or add a larger flavor to the cluster's definition.",
  }
}

/** Formats the distinct sizes, largest first. Memory is rounded down, so that it can be passed to `--memory`. */
export function formatWorkerSizes(workers: readonly WorkerSize[]): string {
  const texts = workers
    .toSorted((left, right) => right.cpus - left.cpus || right.memoryMiB - left.memoryMiB)
    .map(({ cpus, memoryMiB, gpus, gpuModel }) => {
      const gpuText = gpus === 0 ? [] : [formatCount(gpus, gpuModel === undefined ? 'GPU' : `${gpuModel} GPU`)]
      return [formatCount(cpus, 'CPU'), `${formatMemory(memoryMiB)} of memory`, ...gpuText].join(', ')
    })
  return [...new Set(texts)].slice(0, 8).join('; ')
}
