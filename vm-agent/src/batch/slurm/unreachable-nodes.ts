import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import type { QueueDeps } from '../batch-system.ts'
import { QueueError } from '../queue-program.ts'
import { createWorkerProbes, UNREACHABLE_FROM_HEAD, withProbeResults } from '../worker-probes.ts'
import { formatNodeState } from './node.ts'
import { isCordoned, parseNodeState } from './node-state.ts'
import type { ListedNode } from './parse-nodes.ts'

/** Each update starts a program, so hundreds would delay the queue report. The rest follow with the next poll. */
const UPDATE_BUDGET_MS = 10_000

/**
 * Keeps jobs away from nodes that the head cannot connect to. Slurm shows such a node as idle, sends it jobs, and then
 * waits for them in the state COMPLETING. The node is drained, with a reason that the worker reads and reports, and is
 * resumed once it is reachable.
 *
 * @returns a function that takes a report and its nodes, and returns the corrected report
 */
export function createUnreachableNodeGuard(deps: QueueDeps) {
  const { clock, log, run } = deps
  const probeWorkers = createWorkerProbes('slurmd', deps)

  const update = async ({ name }: ListedNode, state: string, reason: string | undefined, signal: AbortSignal) => {
    log.info({ name, state, reason }, 'updating the node state in Slurm')
    const reasons = reason === undefined ? [] : [`Reason=${reason}`]
    await run(['scontrol', 'update', `NodeName=${name}`, `State=${state}`, ...reasons], signal)
  }

  const reconcile = async (node: ListedNode, failure: string | null, signal: AbortSignal) => {
    if (failure === null) return isDrainedAsUnreachable(node) ? update(node, 'RESUME', undefined, signal) : undefined
    const state = parseNodeState(node.state)
    if (state.isInService) return update(node, 'DRAIN', failure, signal)
    if (state.name !== 'draining' || node.usedCpus > 0) return
    // DOWN releases completing jobs, but it would also kill suspended ones.
    const states = await run(['squeue', '--noheader', '--all', `--nodelist=${node.name}`, '--format=%t'], signal)
    if (/^(CG\s+)+$/.test(states)) await update(node, 'DOWN', node.reason, signal)
  }

  return async (report: QueueReport, nodes: readonly ListedNode[], signal: AbortSignal): Promise<QueueReport> => {
    const probed = new Map(nodes.filter(needsProbe).map((node) => [node.name, node]))
    const results = await probeWorkers(probed, signal)
    const deadline = clock.monotonic() + UPDATE_BUDGET_MS
    for (const node of probed.values()) {
      if (clock.monotonic() > deadline) break
      const failure = results.get(node.name)
      if (failure === undefined) continue
      await reconcile(node, failure, signal).catch((error: unknown) => {
        if (!(error instanceof QueueError)) throw error
        log.warn({ name: node.name, error }, 'cannot update the node state in Slurm; retrying')
      })
    }
    const unavailable = nodes
      .filter((node) => parseNodeState(node.state).availability !== 'accepting' && !isDrainedAsUnreachable(node))
      .map((node) => ({
        name: node.name,
        address: node.address,
        reason: formatNodeState(node),
        ...(node.usedCpus > 0 && results.get(node.name) === null && { isBusy: true }),
        ...(isCordoned(node) && { isCordoned: true }),
      }))
    return withProbeResults(unavailable.length === 0 ? report : { ...report, unavailable }, probed, results)
  }
}

function needsProbe(node: ListedNode): boolean {
  const { name, isInService } = parseNodeState(node.state)
  return isInService || name === 'draining' || isDrainedAsUnreachable(node)
}

function isDrainedAsUnreachable({ reason }: ListedNode): boolean {
  return reason.startsWith(UNREACHABLE_FROM_HEAD)
}
