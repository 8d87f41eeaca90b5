import { type Static, type TSchema, Type } from 'typebox'
import { JobStatus } from './job-status.ts'

/*
 * The methods of `jobs/python/muster/login/`. The cluster is not trusted, so its results and events have schemas.
 * A `name` is that of a run's folder, and a `target` is relative to the folder of all runs.
 */

type Strings = readonly string[]
type ByPath<T> = Readonly<Record<string, T>>

/** Gives a run a frozen dataset, or the path `inner` of one. */
export interface MountRequest {
  readonly target: string
  readonly version: string
  readonly inner: string
  /** Relative to the project. */
  readonly name: string
  /** A read-only `link`, a private `copy`, a `partial-copy` whose large files are read-only, her `packages`, or a shared `library`. */
  readonly kind: 'link' | 'copy' | 'partial-copy' | 'packages' | 'library'
}

/** What a run's tree has beside the project's upload. */
export interface WorkspaceRequest {
  readonly mounts: readonly MountRequest[]
  /** In base64. */
  readonly addedFiles: ByPath<string>
  /** The modification times of the project's links in epoch seconds, by which git sees that they are unchanged. */
  readonly linkTimes: ByPath<number>
  /** The environments and repositories of earlier jobs that it gets. The cluster deletes all others. */
  readonly kept: Strings
}

/** The parameters of each method. */
export interface Requests {
  prepare: { runsFolder?: string | undefined; programs?: Strings; libraries?: Strings; needsMounts?: boolean }
  warm_up: { name: string; options: Strings }
  end_warm_up: { name: string }
  compare_upload: {
    target: string
    folders: Strings
    links: ByPath<string>
    files: ByPath<readonly [bytes: number, mode: number, seconds: number, nanoseconds: number]>
  }
  write_upload: { target: string; contents: ByPath<string> }
  find_data: { target: string; version: string; formerly?: string | undefined }
  freeze_data: { target: string; version: string }
  submit: {
    name: string
    files: ByPath<string>
    options: Strings
    workspace?: WorkspaceRequest | undefined
    continues?: string | undefined
    resumes?: string | undefined
  }
  follow: { name: string; until: string; task: string; hasInput: boolean; offsets: ByPath<number> }
  append_input: { name: string; offset: number; data: string }
  close_input: { name: string }
  signal_run: { name: string; signal: string }
  cancel_run: { name: string; graceSeconds?: number }
  summarize: { name: string }
  collect: { name: string; only?: Strings | undefined }
  release: {
    name: string
    /** For each upload, the result that each of its paths now has. */
    cached: readonly { target: string; names: ByPath<string> }[]
    kept: Strings
    isComplete: boolean
  }
  list_ended: { names: Strings }
  list_runs: { job?: string | undefined }
  list_queue: { limit: number }
}

const Text = Type.String()
const Texts = Type.Array(Text)
const Count = Type.Integer({ minimum: 0 })
const JobId = Type.String({ pattern: '^\\d{1,10}$' })
/** A path that needs no quoting in a shell or for rsync. */
const PlainPath = Type.String({ pattern: '^[\\w./][\\w./-]*$' })
const orNull = <S extends TSchema>(schema: S) => Type.Union([schema, Type.Null()])

/** A relative path that stays inside its folder. */
const InnerPath = Type.String({ maxLength: 4096, pattern: '^(?!([^/]*/)*\\.{0,2}(/|$))[^\\0]+$' })

/** One thing that a job has done to its copy of the project. */
const ResultEntry = Type.Object({
  path: InnerPath,
  /** An `alias` is a symbolic or hard link to the result `target`, and arrives as a file. What is `withheld` never goes to a laptop. */
  kind: Type.Enum(['file', 'folder', 'alias', 'link', 'outside-link', 'withheld', 'deleted']),
  /** For a `link`, its text. For an `alias`, the path of that result. */
  target: Type.Optional(Text),
  size: Type.Optional(Count),
  mode: Type.Optional(Count),
  /** Epoch seconds. */
  time: Type.Optional(Type.Number()),
  /** In base64. Without it, rsync fetches the file. */
  content: Type.Optional(Text),
})
export type ResultEntry = Static<typeof ResultEntry>

/** The result of each method. */
export const RESULTS = {
  prepare: Type.Union([
    Type.Object({ batch: Type.Literal('none') }),
    Type.Object({
      batch: Type.Enum(['slurm', 'htcondor', 'plain']),
      isManaged: Type.Boolean(),
      hasRsync: Type.Boolean(),
      sharesHome: Type.Boolean(),
      workers: Type.Array(Texts),
      store: Text,
      isDefaultStore: Type.Boolean(),
      storeProblem: orNull(Text),
      rsyncPath: PlainPath,
      /** It is tried only with `needsMounts`. */
      forbidsMounts: Type.Boolean(),
      notices: Texts,
      missingPrograms: Texts,
      missingLibraries: Texts,
    }),
  ]),
  warm_up: Type.Null(),
  end_warm_up: Type.Null(),
  compare_upload: Texts,
  write_upload: Type.Null(),
  find_data: Type.Boolean(),
  freeze_data: Type.Null(),
  submit: Type.Union([
    Type.Object({ outcome: Type.Literal('submitted'), job: JobId, overlaps: orNull(JobId), missing: Texts }),
    Type.Object({ outcome: Type.Literal('rejected'), message: Text, choices: Type.Record(Text, Text) }),
    Type.Object({ outcome: Type.Literal('setup-failed') }),
  ]),
  follow: Type.Null(),
  append_input: Type.Boolean(),
  close_input: Type.Null(),
  signal_run: Type.Null(),
  cancel_run: Count,
  summarize: Type.Object({
    usage: orNull(
      Type.Object({
        seconds: Type.Number(),
        used: Type.Optional(Type.Object({ cpus: Type.Number(), peakMiB: Type.Number() })),
        requested: Type.Object({ cpus: Type.Number(), memoryMiB: Type.Number() }),
      }),
    ),
    hasUnusedGpu: Type.Boolean(),
    failed: Type.Array(Type.Object({ index: Count, name: Text, state: Text, code: orNull(Count) })),
    failedChildren: Type.Array(Type.Object({ job: Text, state: Text })),
    log: Type.Object({ text: Text, task: Text }),
    isManaged: Type.Boolean(),
    workers: Type.Array(Texts),
  }),
  collect: Type.Union([
    Type.Enum(['fetched', 'lost']),
    Type.Object({
      folder: PlainPath,
      /** The result that has what belongs nowhere else. */
      ownFolder: Type.String({ pattern: '^job-\\d{1,10}$' }),
      /** The paths that several tasks have written, and those of them that the user had. */
      collisions: Texts,
      contested: Texts,
      /** Her repositories whose references the job has changed. */
      commits: Texts,
      lost: Texts,
      /** Whether a result that is missing now is one that the job has deleted. */
      isAsAtExit: Type.Boolean(),
      deletedByTasks: Texts,
      unfinished: Texts,
      renamed: Texts,
      /** The files outside the project that have changed on the site while the job ran. */
      strayFiles: Texts,
      /** No result is later, not even one that stays on the cluster. In epoch seconds. */
      latestTime: Type.Number(),
    }),
  ]),
  release: Type.Object({ isReleased: Type.Boolean(), repositories: Texts }),
  /** The status is null if a run's folder is gone. */
  list_ended: Type.Array(Type.Object({ name: Text, status: orNull(JobStatus) })),
  /** Each is checked by itself, so that one damaged run does not hide the others. */
  list_runs: Type.Array(Type.Unknown()),
  list_queue: Type.Object({ jobs: Type.Array(Texts), counts: Type.Record(Text, Count) }),
} satisfies Record<keyof Requests, TSchema>

/** What the methods that take long emit before their result. */
export const EVENTS = {
  submit: Type.Object({ output: Text }),
  follow: Type.Union([
    Type.Object(
      { status: JobStatus, notebook: Text, isPlain: Type.Boolean(), notices: Texts },
      { additionalProperties: false },
    ),
    Type.Object({ stream: Type.Enum(['setup', 'stdout', 'stderr']), data: Text, offset: Count }),
  ]),
  collect: Type.Object({ entries: Type.Array(ResultEntry) }),
}

/** The name of a method. */
export type Method = keyof Requests
/** What a method returns. */
export type ResultOf<M extends Method> = Static<(typeof RESULTS)[M]>
/** What a method emits. */
export type EventOf<M extends Method> = M extends keyof typeof EVENTS ? Static<(typeof EVENTS)[M]> : never
