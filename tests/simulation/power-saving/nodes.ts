import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { bootMs, type Job } from '../scaling/engine/simulated-cluster.ts'

/** What both autoscalers get. */
export interface Setting {
  /** In the order of their submission. Each takes one job slot. */
  readonly jobs: readonly Job[]
  readonly maxWorkers: number
  readonly seed: number
}

/** What a run has cost its users and its owner. */
export interface Outcome {
  readonly meanWaitSeconds: number
  readonly longestWaitSeconds: number
  readonly machineHours: number
}

export const STEP_MS = 1000
export const SLOTS = 4
export const IDLE_SECONDS = 300
/** Duration of a create request. */
export const CREATE_MS = 1000
/** From the end of that request until slurmd registers. */
export const BOOTS = { medianMs: 70_000, spread: 0.2, lost: 0 }
/** A run that takes longer has a job or a machine that is stuck. */
const MAX_MS = 24 * 3_600_000

/** A worker, from its create request to its deletion. Times are milliseconds since the start. */
export interface Node {
  /** The lowest number that was free. Slurm prefers low ones. */
  readonly index: number
  readonly readyAt: number
  /** When each of its jobs ends. */
  jobEnds: number[]
}

/** The machines and the jobs of one run, and their accounting. */
export function createNodes({ jobs, seed }: Setting) {
  const random = createSeededRandom(seed)
  const nodes: Node[] = []
  const pending: Job[] = []
  const waits: number[] = []
  let [now, submitted, machineMs] = [0, 0, 0]
  return {
    /** Sorted by index. */
    nodes: nodes as readonly Node[],
    pending,
    now: () => now,
    /** Submits and ends the jobs of the next step. @returns false once all jobs and machines are gone */
    step(): boolean {
      now += STEP_MS
      if (now > MAX_MS) throw new Error(`${pending.length} jobs and ${nodes.length} machines are left`)
      machineMs += nodes.length * STEP_MS
      for (let job = jobs[submitted]; job !== undefined && job.submittedAt <= now; job = jobs[++submitted])
        pending.push(job)
      for (const node of nodes) node.jobEnds = node.jobEnds.filter((at) => at > now)
      return waits.length < jobs.length || nodes.length > 0
    },
    create(index: number): Node {
      const readyAt = now + CREATE_MS + bootMs({ boots: BOOTS, random: random.fraction })
      const node = { index, readyAt, jobEnds: [] }
      nodes.push(node)
      nodes.sort((left, right) => left.index - right.index)
      return node
    },
    delete(node: Node): void {
      if (node.jobEnds.length > 0) throw new Error('a machine with a job was deleted')
      nodes.splice(nodes.indexOf(node), 1)
    },
    /** Gives a node's free job slots to the oldest pending jobs. */
    fill(node: Node, startsAt = now): void {
      for (const { submittedAt, runMs } of pending.splice(0, SLOTS - node.jobEnds.length)) {
        waits.push(startsAt - submittedAt)
        node.jobEnds.push(startsAt + runMs)
      }
    },
    outcome: (): Outcome => ({
      meanWaitSeconds: waits.reduce((sum, ms) => sum + ms, 0) / waits.length / 1000,
      longestWaitSeconds: Math.max(...waits) / 1000,
      machineHours: machineMs / 3_600_000,
    }),
  }
}
