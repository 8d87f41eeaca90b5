import { isRecord } from '@muster/protocol/encoding/json.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { type Static, Type } from 'typebox'
import type { JobsDeps } from '../deps.ts'
import { statePath } from '../laptop/local-state.ts'
import { Sweep } from './sweep.ts'

const Texts = Type.Immutable(Type.Array(Type.String()))

/** The options that describe a job. Of a variable that is no number or switch, they have only the name. */
export const JobOptions = Type.Partial(
  Type.Object({
    cpus: Type.Integer(),
    memory: Type.Integer(),
    gpus: Type.String(),
    time: Type.Integer(),
    nodes: Type.Integer(),
    account: Type.String(),
    partition: Type.String(),
    installOn: Type.String(),
    software: Type.String(),
    container: Type.String(),
    /** False for --no-copy. */
    copy: Type.Boolean(),
    sharedFolder: Type.Boolean(),
    resume: Type.Boolean(),
    samePath: Type.Boolean(),
    gitHistory: Type.Boolean(),
    copySecret: Texts,
    sbatch: Texts,
    data: Texts,
    env: Texts,
    secret: Texts,
  }),
)
export type JobOptions = Readonly<Static<typeof JobOptions>>

const RunRecord = Type.Object({
  muster: Type.String(),
  folder: Type.String(),
  /** The project, which contains `folder`. */
  root: Type.Optional(Type.String()),
  command: Texts,
  options: JobOptions,
  /** The variables whose values were typed, as in `--env NAME=VALUE`, and are not recorded. */
  unrecorded: Texts,
  /** The file or the environment that the software came from. */
  software: Type.Optional(Type.String()),
  /** Whether that is an environment on the laptop. */
  isInstalled: Type.Optional(Type.Boolean()),
  /** The folder's git commit. Its files may have been edited since. */
  commit: Type.Optional(Type.String()),
  sweep: Type.Optional(Sweep),
  /** The job that has repeated its failed tasks. */
  retriedAs: Type.Optional(Type.String()),
})

/**
 * What it takes to repeat a run. The cluster has a copy for people to read, but `--retry` uses only this computer's:
 * a record names the files and secrets to send.
 */
export type RunRecord = Static<typeof RunRecord>

const FORMAT = storedFormat('jobs/run-record', RunRecord, {
  recovery: "Move it out of the folder. You can still fetch the job's results, but not repeat it with --retry.",
  // 0.4.0 recorded the value of every variable.
  convert: (record) => (isRecord(record) ? { unrecorded: [], ...record } : record),
})

/** Stores a run's record on this computer. */
export async function saveRecord(deps: JobsDeps, run: string, record: RunRecord): Promise<void> {
  await replaceFile(statePath(deps, `${run}.record.json`), JSON.stringify(record))
}

/** Returns a run's record, or undefined if it came from another computer. */
export async function readRecord(deps: JobsDeps, run: string): Promise<RunRecord | undefined> {
  return readStoredFile(statePath(deps, `${run}.record.json`), FORMAT)
}
