import { type Static, Type } from 'typebox'
import { MAX_REASON_LENGTH, Timestamp } from '../common.ts'

/** Maximum number of jobs that are listed. */
export const MAX_LISTED_JOBS = 15
/** Maximum number of people whose usage is listed. */
export const MAX_LISTED_PEOPLE = 100
/** Maximum length of each text about a job. */
export const MAX_JOB_TEXT = 80

const Text = Type.String({ maxLength: MAX_JOB_TEXT })
const Count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })

/** A job, or the pending tasks of an array. The coordinator sees it, so it has no name, command or path. */
export const ListedJob = Type.Object({
  id: Text,
  user: Text,
  /** Such as `running` or `pending`. */
  state: Text,
  /** When it started or, while it is pending, when it was submitted. */
  since: Timestamp,
  /** Its machines. Empty while it is pending. */
  where: Text,
  /** Why it is pending: a code such as `dependency`, or else the batch system's own text. Otherwise empty. */
  reason: Text,
})
export type ListedJob = Static<typeof ListedJob>

/** The first jobs of each user, and how many `more` entries the queue has. */
export const JobList = Type.Object({ jobs: Type.Array(ListedJob, { maxItems: MAX_LISTED_JOBS }), more: Count })
export type JobList = Static<typeof JobList>

/** Maximum number of job IDs for one machine. */
export const MAX_MACHINE_JOBS = 8
/** Maximum number of job IDs for all machines in one cloud. */
export const MAX_CLOUD_JOBS = 2000
/** The ID of a running job: `41`, the task `41_7`, the component `41+1`, or HTCondor's `41.0`. */
export const RUNNING_JOB_ID = /^\d{1,10}([_+.]\d{1,10})?$/

/** The jobs on one worker, with the IDs of the first. `count` is absent if its queue reports only that it is busy. */
export const MachineJobs = Type.Object({
  count: Type.Optional(Count),
  ids: Type.Array(Type.String({ pattern: RUNNING_JOB_ID.source }), { maxItems: MAX_MACHINE_JOBS }),
})
export type MachineJobs = Static<typeof MachineJobs>

/** Whether a job has run on an own worker, as its head has found out. A failed test is repeated. */
export const WorkerTest = Type.Object({
  state: Type.Enum(['running', 'passed', 'failed']),
  /** Why it has failed. */
  problem: Type.Optional(Type.String({ maxLength: MAX_REASON_LENGTH })),
})
export type WorkerTest = Static<typeof WorkerTest>

/** The cores that each person's jobs have occupied in one month (UTC), highest first. */
export const UsageByPerson = Type.Object({
  month: Type.String({ pattern: '^\\d{4}-\\d\\d$' }),
  people: Type.Array(Type.Object({ user: Text, coreSeconds: Count }), { maxItems: MAX_LISTED_PEOPLE }),
})
export type UsageByPerson = Static<typeof UsageByPerson>

/** Maximum number of notices about a queue. */
export const MAX_QUEUE_NOTICES = 32

/** Something about the queue that its owner should know, such as jobs that cannot start. */
export const QueueNotice = Type.Object({
  /** Such as `too-many-cpus`, `stalled` or `unrecognized`. Newer heads may add codes. */
  code: Text,
  message: Type.String({ maxLength: MAX_REASON_LENGTH }),
  /** The ID of one of the jobs that it is about. */
  job: Type.Optional(Text),
})
export type QueueNotice = Static<typeof QueueNotice>

/** What a head reports about its users' work. A part is absent if it is empty, or its batch system lacks it. */
export const JobDetails = Type.Object({
  list: Type.Optional(JobList),
  usage: Type.Optional(UsageByPerson),
  notices: Type.Optional(Type.Array(QueueNotice, { maxItems: MAX_QUEUE_NOTICES })),
})
export type JobDetails = Static<typeof JobDetails>
