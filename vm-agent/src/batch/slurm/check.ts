import { DRAIN_REASON, INHERITED_FILE, STARTED_FILE } from '@muster/contexts/plugins/slurm/layout.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import type { CheckWorker, WorkerCheck } from '../../assignment/worker-check.ts'
import { formatUnreachable } from '../../probes/connect-tcp.ts'
import type { CheckDeps } from '../batch-system.ts'
import { createStopwatch } from '../drain-service.ts'
import { UNREACHABLE_FROM_HEAD } from '../worker-probes.ts'
import { createGhostJobCheck } from './ghost-jobs.ts'
import { formatNodeState, isRegisteredDrained, readNode, type SlurmNode } from './node.ts'
import { isCordoned, parseNodeState } from './node-state.ts'

/** Dependencies of `createSlurmCheck`. */
export interface SlurmCheckDeps extends Omit<CheckDeps, 'root' | 'hasBatchSystem'> {
  /** Returns this worker's node name and its head's address; undefined if the machine is not a Slurm worker. */
  settings(): Promise<WorkerSettings | undefined>
  /** Creates `LOST_FILE`. */
  recordLost(): Promise<void>
}

interface WorkerSettings {
  readonly name: string
  readonly head: string
  /** Why jobs can use more than they have requested, if they can. */
  readonly noLimits?: string | undefined
  /** Whether the node may be that of an earlier machine with this name. */
  readonly mayBeInherited?: boolean
  readonly isDraining?: boolean
}

const SLURMCTLD_PORT = 6817
/** Time that the head needs to probe a new node and drain it if it is unreachable. */
const HEAD_PROBE_MS = 15_000
/** How long a node that has registered again stays drained. Slurm revokes a job's credentials in whole seconds. */
const ABORT_MS = 2_000
/** How long the head may not know this node before slurmd is restarted. */
const UNREGISTERED_TIMEOUT_MS = 15_000
/** Slurm drains a node for this reason when a head that was restored from a backup starts a job there again. */
const DUPLICATE_JOB = 'Duplicate jobid'
/** Slurm also drains a node for this reason when one job's launch fails although the prolog itself works. */
const PROLOG_ERROR = 'Prolog error'
/** Minimum interval between resumptions after a prolog error, so that a node whose prolog keeps failing stays drained. */
const RESUME_INTERVAL_MS = 3_600_000
/** Minimum interval between registrations of a node that the head lists as not responding. */
const RELOAD_INTERVAL_MS = 120_000
/** Minimum interval between attempts to replace an earlier machine's node. */
const REPLACE_INTERVAL_MS = 30_000

/** Checks that Slurm can run a job on this worker, and repairs the head's record of the worker and its jobs. */
export function createSlurmCheck(deps: SlurmCheckDeps): CheckWorker {
  const { clock, log, run, connect } = deps
  const ghostJobs = createGhostJobCheck(deps)
  /** Since when slurmd has been in touch with the head without interruption. */
  let contactSince: number | undefined

  /** Since when the head has not known this node, or when slurmd was last restarted because of that. */
  let unknownSince: number | undefined

  /**
   * A dynamic node is created only when slurmd starts. A new head has the old one's address, so nothing else tells
   * slurmd that the head has lost it.
   *
   * The head then aborts the jobs that still run here. If it has requeued one, and starts that here in the same second,
   * slurmd rejects it as revoked, and the job fails for good. So the node registers drained.
   */
  const reconcileRegistration = async (isKnown: boolean, signal: AbortSignal) => {
    const now = clock.monotonic()
    unknownSince = isKnown ? undefined : (unknownSince ?? now)
    if (now - (unknownSince ?? now) < stretched(clock, UNREGISTERED_TIMEOUT_MS)) return
    unknownSince = now
    log.info({}, 'restarting slurmd, because the head does not know this node')
    await deps.recordLost()
    await run(['systemctl', '--no-block', 'try-restart', 'slurmd'], signal)
  }

  let replacedAt = Number.NEGATIVE_INFINITY

  /**
   * Repeats slurmd's first start if it has registered as a node that an earlier machine left out of service. A node that
   * works is kept, because it may get a job at any moment.
   *
   * @returns whether it did
   */
  const replaceInherited = async ({ state }: SlurmNode, hasSteps: boolean, signal: AbortSignal) => {
    const { availability, isInService } = parseNodeState(state)
    if (hasSteps || availability === 'accepting') await run(['rm', '-f', INHERITED_FILE], signal)
    const isDue = clock.monotonic() - replacedAt >= stretched(clock, REPLACE_INTERVAL_MS)
    if (hasSteps || isInService || availability !== 'unusable' || !isDue) return false
    replacedAt = clock.monotonic()
    log.info({ state }, "restarting slurmd to replace an earlier machine's node")
    await run(['rm', '-f', STARTED_FILE], signal)
    await run(['systemctl', 'try-restart', 'slurmd'], signal)
    return true
  }

  let reloadedAt = Number.NEGATIVE_INFINITY
  /** The slurmd process that was reloaded, for as long as the node has not responded since. */
  let reloadedPid: number | undefined

  /**
   * A head that has rebooted pings its nodes before the overlay network is up, and then not for a third of
   * `SlurmdTimeout`. A registration counts as a response. A slurmd that ignores the reload and local requests hangs.
   */
  const reconcileResponse = async (pid: number, { state, reason }: SlurmNode, signal: AbortSignal) => {
    if (parseNodeState(state).isResponding || reason.startsWith(UNREACHABLE_FROM_HEAD)) {
      reloadedPid = undefined
      return
    }
    if (clock.monotonic() - reloadedAt < RELOAD_INTERVAL_MS) return
    reloadedAt = clock.monotonic()
    if (reloadedPid === pid && (await run(['scontrol', 'show', 'slurmd'], signal)) === undefined) {
      log.warn({}, 'killing slurmd, which hangs; systemd starts it again, and its jobs keep running')
      await run(['sh', '-c', `kill -KILL ${pid}`], signal)
      return
    }
    reloadedPid = pid
    log.info({}, 'reloading slurmd, because the head lists this node as not responding')
    await run(['sh', '-c', `kill -HUP ${pid}`], signal)
  }

  let resumedAt = Number.NEGATIVE_INFINITY

  /** Resumes a node that Slurm has drained because one launch failed. @returns whether it did */
  const resumeAfterLaunch = async (name: string, { reason }: SlurmNode, signal: AbortSignal) => {
    const now = clock.monotonic()
    if (reason.startsWith(PROLOG_ERROR) && now - resumedAt >= RESUME_INTERVAL_MS) resumedAt = now
    else if (!reason.startsWith(DUPLICATE_JOB)) return false
    log.info({ reason }, 'resuming the Slurm node after a failed launch')
    await run(['scontrol', 'update', `NodeName=${name}`, 'State=RESUME'], signal)
    return true
  }

  const registeredDrainedMs = createStopwatch(clock)

  /** Resumes a node that has registered drained, once its old jobs are aborted. @returns whether it is such a node */
  const resumeAfterRegistration = async (name: string, node: SlurmNode, signal: AbortSignal) => {
    if (registeredDrainedMs(isRegisteredDrained(node)) >= ABORT_MS)
      await run(['scontrol', 'update', `NodeName=${name}`, 'State=RESUME'], signal)
    return isRegisteredDrained(node)
  }

  const checkRegistered = async (
    settings: WorkerSettings,
    { node, slurmd, isProbed }: { readonly node: SlurmNode; readonly slurmd: number; readonly isProbed: boolean },
    signal: AbortSignal,
  ): Promise<WorkerCheck> => {
    const { name, isDraining = false } = settings
    await ghostJobs.reconcile(name, node, signal)
    // A reload would make the node register, which returns it to service.
    if (isCordoned(node)) return { state: 'cordoned', message: formatNodeState(node) }
    await reconcileResponse(slurmd, node, signal)
    const isResuming =
      !isDraining &&
      ((await resumeAfterRegistration(name, node, signal)) || (await resumeAfterLaunch(name, node, signal)))
    return isResuming
      ? { state: 'pending', message: 'the Slurm node is being resumed' }
      : checkNode(node, settings, isProbed)
  }

  const checkMissing = async (daemon: string, signal: AbortSignal): Promise<WorkerCheck> => {
    const isInstalled = (await run(['slurmd', '-V'], signal)) !== undefined
    return {
      state: 'unusable',
      message: isInstalled ? `${daemon} is not running` : 'Slurm is not installed in its image',
    }
  }

  return async (signal): Promise<WorkerCheck | undefined> => {
    const settings = await deps.settings()
    if (settings === undefined) return undefined
    const previous = contactSince
    contactSince = undefined
    const head = { address: settings.head, port: SLURMCTLD_PORT }
    const failure = await connect(head, signal)
    if (failure !== undefined) return { state: 'cut-off', message: formatUnreachable('head', head, failure) }
    const processes = await deps.processes()
    const find = (program: string) => processes.find(({ name }) => name === program)
    const slurmd = find('slurmd')
    if (find('munged') === undefined) return checkMissing('munged', signal)
    if (slurmd === undefined) return checkMissing('slurmd', signal)
    const node = await readNode(run, settings.name, signal)
    if (node === null) {
      const message = `head:${SLURMCTLD_PORT} (${head.address}) rejects or ignores its requests; run "sinfo" on the worker to check its slurm.conf, then compare their MUNGE keys, clocks and Slurm versions`
      return { state: 'unusable', message }
    }
    await reconcileRegistration(node !== undefined, signal)
    if (node === undefined) return { state: 'pending', message: 'slurmd has not registered with the head' }
    const hasSteps = find('slurmstepd') !== undefined
    if (settings.mayBeInherited === true && (await replaceInherited(node, hasSteps, signal)))
      return { state: 'pending', message: "an earlier machine's Slurm node is being replaced" }
    if (previous === undefined) ghostJobs.suspect()
    contactSince = previous ?? clock.monotonic()
    const isProbed = deps.isReportedByHead() || clock.monotonic() - contactSince >= HEAD_PROBE_MS
    return await checkRegistered(settings, { node, slurmd: slurmd.pid, isProbed }, signal)
  }
}

/** @param isProbed - whether the head would have drained the node by now if it could not reach it */
function checkNode(node: SlurmNode, { noLimits }: WorkerSettings, isProbed: boolean): WorkerCheck {
  if (node.reason.startsWith(UNREACHABLE_FROM_HEAD)) return { state: 'cut-off', message: node.reason }
  if (node.reason === DRAIN_REASON || isRegisteredDrained(node))
    return { state: 'pending', message: 'the Slurm node has not been resumed' }
  if (parseNodeState(node.state).availability !== 'accepting')
    return { state: 'unusable', message: formatNodeState(node) }
  if (!isProbed) return { state: 'pending', message: 'the head is checking its connection to slurmd' }
  if (noLimits === undefined) return { state: 'usable' }
  return {
    state: 'usable',
    unenforcedLimits: `some job limits are not enforced: ${noLimits}`,
  }
}
