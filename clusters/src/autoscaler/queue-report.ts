import { MAX_QUEUE_NOTICES, QueueNotice } from '@muster/protocol/wire/clusters/jobs.ts'
import { type Static, Type } from 'typebox'

/** Maximum number of groups of pending jobs in one report. */
export const MAX_WAITING = 10_000
/** Maximum number of alternative feature sets per job. */
export const MAX_FEATURE_SETS = 64

const slots = (description: string) => Type.Integer({ minimum: 1, maximum: 100_000, description })
const jobs = (description: string) => Type.Integer({ minimum: 0, maximum: 1_000_000_000, description })
const memory = (description: string) => Type.Optional(Type.Integer({ minimum: 0, maximum: 2 ** 40, description }))
const gpus = (description: string) =>
  Type.Optional(
    Type.Object(
      {
        count: Type.Number({ minimum: 0.001, maximum: 100_000 }),
        model: Type.Optional(Type.String({ minLength: 1, maxLength: 100 })),
      },
      { description },
    ),
  )
const features = (description: string) =>
  Type.Array(Type.String({ minLength: 1, maxLength: 100 }), { maxItems: 64, description })

const Origin = Type.Object(
  {
    job: Type.String({ maxLength: 40, description: 'The ID of one of the jobs, for messages.' }),
    digest: Type.String({
      maxLength: 40,
      description: 'Changes with the jobs and with the settings of the queue. Stalled jobs are then tried again.',
    }),
  },
  { description: 'Identifies the jobs from one report to the next. Without it, their requirements and number do.' },
)
/** Identifies a group of pending jobs. */
export type Origin = Static<typeof Origin>

/** A group of pending jobs with identical requirements. */
export const WaitingJobs = Type.Object({
  slots: slots('Job slots that each job needs on one machine.'),
  jobs: jobs('Number of such jobs that are pending.'),
  machines: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: 100_000,
      description: 'Machines that each job needs at the same time. Defaults to 1.',
    }),
  ),
  inOneCloud: Type.Optional(
    Type.Boolean({ description: 'Whether all machines of a job must be in the same cloud. Defaults to false.' }),
  ),
  memoryMiB: memory('Memory that each job needs on one machine.'),
  gpus: gpus('GPUs that each job needs on one machine, or its share of one. Only such jobs start workers with GPUs.'),
  needs: Type.Optional(
    Type.Array(features('A worker that has all of these features can run the jobs.'), {
      maxItems: MAX_FEATURE_SETS,
      description: 'Alternative sets of features; any one set is enough. Omit for jobs that can run on any worker.',
    }),
  ),
  isExclusive: Type.Optional(Type.Boolean({ description: 'Whether each job needs its machines to itself.' })),
  only: Type.Optional(
    Type.Array(Type.Object({ service: Type.String({ maxLength: 100 }), cloud: Type.String({ maxLength: 100 }) }), {
      maxItems: 4096,
      description: 'The types of workers that the jobs may use, as in a partition. Omit if they may use all.',
    }),
  ),
  excluded: Type.Optional(
    Type.Array(Type.String({ maxLength: 200 }), {
      maxItems: 20_000,
      description: 'Names of existing machines that the jobs may not use.',
    }),
  ),
  origin: Type.Optional(Origin),
})
export type WaitingJobs = Static<typeof WaitingJobs>

/** A group of pending jobs that cannot start until somebody changes them or the cluster. */
export const BlockedJobs = Type.Object({
  cause: Type.String({ maxLength: 80, description: 'A code such as no-fit or time-limit, or a short explanation.' }),
  jobs: jobs('Number of such jobs.'),
  origin: Type.Optional(Origin),
})
export type BlockedJobs = Static<typeof BlockedJobs>

const QueueMachine = Type.Object({
  address: Type.Optional(Type.String({ maxLength: 100, description: 'IP address of the machine inside the cluster.' })),
  name: Type.Optional(
    Type.String({
      maxLength: 200,
      description: 'The name of the machine in its cluster, such as worker-cern-3. Alternative to the address.',
    }),
  ),
  slots: slots('Total job slots.'),
  usedSlots: Type.Integer({ minimum: 0, maximum: 100_000, description: 'Job slots in use.' }),
  memoryMiB: memory('Total memory available to jobs.'),
  usedMemoryMiB: memory('Memory in use by jobs.'),
  gpus: gpus('GPUs available to jobs. Omit for a machine without GPUs.'),
  usedGpus: Type.Optional(Type.Number({ minimum: 0, maximum: 100_000, description: 'GPUs in use by jobs.' })),
  features: Type.Optional(features('Features that jobs can require, including the name of the cloud.')),
  lastRunAt: Type.Optional(
    Type.Integer({
      minimum: 0,
      description: 'When a job of "muster run" last ended on this machine, in epoch milliseconds.',
    }),
  ),
  ended: Type.Optional(
    Type.Integer({ minimum: 0, description: 'Jobs that finished on this machine in the last few minutes.' }),
  ),
  failed: Type.Optional(
    Type.Integer({
      minimum: 0,
      description: 'How many of those jobs failed within seconds through a fault of the machine.',
    }),
  ),
})

const UnavailableMachine = Type.Object({
  address: QueueMachine.properties.address,
  name: QueueMachine.properties.name,
  reason: Type.String({ maxLength: 1000, description: 'Why it gets no jobs. Shown to the cluster owner.' }),
  isBusy: Type.Optional(Type.Boolean({ description: 'Whether it responds, and still has jobs.' })),
  isCordoned: Type.Optional(
    Type.Boolean({ description: 'Whether that is intended. It is then kept, and other machines take its jobs.' }),
  ),
})

/**
 * One consistent snapshot of a batch queue. The command of `demand: { source: command }` prints this as JSON. The
 * schema is published as `docs/reference/queue-report.schema.json`.
 */
export const QueueReport = Type.Object({
  waiting: Type.Array(WaitingJobs, {
    maxItems: MAX_WAITING,
    description: 'Jobs that are pending for lack of machines. Omit jobs that are pending for other reasons.',
  }),
  machines: Type.Array(QueueMachine, { maxItems: 20_000, description: 'Machines that accept jobs.' }),
  unavailable: Type.Optional(
    Type.Array(UnavailableMachine, { maxItems: 20_000, description: 'Machines that the queue knows and cannot use.' }),
  ),
  retained: Type.Optional(
    Type.Array(Type.Object({ address: QueueMachine.properties.address, name: QueueMachine.properties.name }), {
      maxItems: 20_000,
      description: 'Machines that must not be deleted as broken or empty, for example because they still have a job.',
    }),
  ),
  blocked: Type.Optional(
    Type.Array(BlockedJobs, {
      maxItems: MAX_WAITING,
      description: 'Jobs that cannot start as they are. They are reported to the cluster owner.',
    }),
  ),
  notices: Type.Optional(
    Type.Array(QueueNotice, { maxItems: MAX_QUEUE_NOTICES, description: 'Further messages for the cluster owner.' }),
  ),
  isIncomplete: Type.Optional(
    Type.Boolean({ description: 'Whether part of the queue could not be understood. No machine is removed then.' }),
  ),
  totals: Type.Optional(
    Type.Object(
      { running: jobs('Jobs that are running.'), pending: jobs('Jobs that are pending, for any reason.') },
      { description: "Shown in the cluster's overview. They do not affect scaling." },
    ),
  ),
  skipped: Type.Optional(
    Type.String({
      maxLength: 1000,
      description: 'Which jobs are missing from this report, and why. It is shown to the cluster owner.',
    }),
  ),
})
export type QueueReport = Static<typeof QueueReport>
