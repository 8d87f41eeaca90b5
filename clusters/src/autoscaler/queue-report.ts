import { type Static, Type } from 'typebox'

/** Most kinds of waiting jobs in one report. */
export const MAX_WAITING = 10_000
/** Most sets of features among which a job leaves the choice. */
export const MAX_CHOICES = 64

const slots = (description: string) => Type.Integer({ minimum: 1, maximum: 100_000, description })
const jobs = (description: string) => Type.Integer({ minimum: 0, maximum: 1_000_000_000, description })
const memory = (description: string) => Type.Optional(Type.Integer({ minimum: 0, maximum: 2 ** 40, description }))
const features = (description: string) =>
  Type.Array(Type.String({ minLength: 1, maxLength: 100 }), { maxItems: 64, description })

/** Jobs that need the same of a machine. */
export const WaitingJobs = Type.Object({
  slots: slots('Slots that each job needs in one machine.'),
  jobs: jobs('How many such jobs wait.'),
  machines: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: 100_000,
      description: 'Machines that each job needs at once; 1 when left out.',
    }),
  ),
  memoryMiB: memory('Memory that each job needs in one machine.'),
  needs: Type.Optional(
    Type.Array(features('A worker that has all of these features can run the jobs.'), {
      maxItems: MAX_CHOICES,
      description: 'Sets of features, of which one is enough. Left out for jobs that run on any worker.',
    }),
  ),
})
export type WaitingJobs = Static<typeof WaitingJobs>

const QueueMachine = Type.Object({
  address: Type.Optional(Type.String({ maxLength: 100, description: 'Its IP address inside the cluster.' })),
  name: Type.Optional(
    Type.String({
      maxLength: 200,
      description: 'In place of the address: worker-3, or worker-3@CLOUD where two clouds have one.',
    }),
  ),
  slots: slots('All its slots.'),
  usedSlots: Type.Integer({ minimum: 0, maximum: 100_000, description: 'Those that jobs have taken.' }),
  memoryMiB: memory('All the memory that it has for jobs.'),
  usedMemoryMiB: memory('What jobs have taken of it.'),
  features: Type.Optional(features('All that jobs can ask of it, also the name of its cloud.')),
  ended: Type.Optional(Type.Integer({ minimum: 0, description: 'Jobs that ended there within the last minutes.' })),
  failed: Type.Optional(Type.Integer({ minimum: 0, description: 'Those of them that failed within seconds.' })),
})

/**
 * What a queue tells, all of it from one look; the command of `demand: { source: command }` prints it as JSON. It is published
 * as `docs/reference/queue-report.schema.json`.
 */
export const QueueReport = Type.Object({
  waiting: Type.Array(WaitingJobs, {
    maxItems: MAX_WAITING,
    description: 'Jobs that wait for machines; not those that wait for something else.',
  }),
  machines: Type.Array(QueueMachine, { maxItems: 20_000, description: 'Machines that take jobs.' }),
  unfit: Type.Optional(jobs('Jobs that none of the machines can run, however empty. Their owner is told.')),
})
export type QueueReport = Static<typeof QueueReport>
