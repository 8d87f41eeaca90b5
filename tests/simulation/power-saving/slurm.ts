import { createNodes, IDLE_SECONDS, type Node, type Outcome, type Setting } from './nodes.ts'

/*
 * Slurm's power saving, after src/slurmctld in its source:
 * - A job is bound to a node at once: to one that is up, else to one that is powering up, else to one that is powered
 *   down (`_set_sched_weight`). It stays there, even if another becomes free sooner.
 * - A node is resumed within a second. The scan for idle nodes runs at least every 10 s (`_power_save_thread`).
 * - A job whose node has booted is started by a periodic check (`job_time_limit`).
 *
 * Whatever an administrator can tune is in Slurm's favor: no `ResumeRate`, `SuspendRate` or `SuspendTimeout`, and a
 * `ResumeProgram` that sends all of its requests at once.
 */

/** `PERIODIC_TIMEOUT`, which is not configurable. */
const JOB_CHECK_MS = 30_000
/** The default of `power_save_interval`. */
const SCAN_MS = 10_000

/** Runs the jobs. @param jobCheckMs - another interval, to show how much of the result is due to it */
export function runPowerSaving(setting: Setting, jobCheckMs = JOB_CHECK_MS): Outcome {
  const cluster = createNodes(setting)
  const { nodes, pending } = cluster
  const busyUntil = new Map<Node, number>()
  const fill = (node: Node) => {
    const now = cluster.now()
    cluster.fill(node, node.readyAt <= now ? now : Math.ceil(node.readyAt / jobCheckMs) * jobCheckMs)
    if (node.jobEnds.length > 0) busyUntil.set(node, Math.max(...node.jobEnds))
  }
  const countJobs = () => nodes.reduce((sum, { jobEnds }) => sum + jobEnds.length, pending.length)
  let [scannedAt, jobCount] = [0, 0]
  while (cluster.step()) {
    const now = cluster.now()
    for (const node of nodes.toSorted((left, right) => Number(left.readyAt > now) - Number(right.readyAt > now)))
      fill(node)
    while (pending.length > 0 && nodes.length < setting.maxWorkers) fill(cluster.create(lowestFreeIndex(nodes)))
    // A job that starts or ends changes a node, which triggers a scan too.
    if (countJobs() === jobCount && now - scannedAt < SCAN_MS) continue
    scannedAt = now
    jobCount = countJobs()
    for (const node of nodes.filter((one) => now - (busyUntil.get(one) ?? now) > IDLE_SECONDS * 1000))
      cluster.delete(node)
  }
  return cluster.outcome()
}

function lowestFreeIndex(nodes: readonly Node[]): number {
  const gap = nodes.findIndex(({ index }, position) => index !== position)
  return gap === -1 ? nodes.length : gap
}
