import { DRAIN_REASON, INHERITED_FILE, STARTED_FILE } from '@muster/contexts/plugins/slurm/layout.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import type { CheckWorker, WorkerCheck } from '../../assignment/worker-check.ts'
import { formatUnreachable } from '../../probes/connect-tcp.ts'
import type { CheckDeps } from '../batch-system.ts'
import { UNREACHABLE_FROM_HEAD } from '../worker-probes.ts'
import { formatNodeState, readNode, type SlurmNode } from './node.ts'
import { isCordoned, parseNodeState } from './node-state.ts'

/** Dependencies of `createSlurmCheck`. */
export interface SlurmCheckDeps extends Omit<CheckDeps, 'root' | 'hasBatchSystem'> {
  /** Returns this worker's node name and its head's address; undefined if the machine is not a Slurm worker. */
  settings(): Promise<WorkerSettings | undefined>
}

interface WorkerSettings {
  readonly name: string
  readonly head: string
  /** Why jobs can use more than they have requested, if they can. */
  readonly noLimits?: string | undefined
  /** Whether the node may be that of an earlier machine with this name. */
  readonly mayBeInherited?: boolean
}

const SLURMCTLD_PORT = 6817
/** Time that the head needs to probe a new node and drain it if it is unreachable. */
const HEAD_PROBE_MS = 15_000
/** A restarted head ignores missing jobs for `BatchStartTimeout` plus `MessageTimeout`, 20 seconds by default. */
const REGISTER_AFTER_MS = 30_000
/** Minimum interval between registrations because of allocated CPUs without a job process, which can be legitimate. */
const REGISTER_INTERVAL_MS = 600_000
/** How long after a reload a new slurmd process is taken for its result. */
const RELOAD_TIMEOUT_MS = 120_000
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

/**
 * Checks that Slurm can run a job on this worker.
 *
 * It also repairs the head's record of this worker's jobs. A head that was restored from a backup lists jobs as running
 * that have ended since. Slurm compares a node's jobs only when the node registers, and not right after the head has
 * started, which is when nodes do register. So slurmd is made to register again a little later.
 */
export function createSlurmCheck(deps: SlurmCheckDeps): CheckWorker {
  const { clock, log, run, connect } = deps
  /** The slurmd process that has been in touch with the head without interruption, and since when. */
  let contact: { readonly pid: number; readonly since: number; registeredAt: number | undefined } | undefined
  /** When the head began to list jobs here although none had a process. */
  let emptySince: number | undefined

  /** On Debian 13, a reload replaces the slurmd process. If that counted as a restart, it would be reloaded forever. */
  const continueContact = (previous: typeof contact, pid: number): NonNullable<typeof contact> => {
    const now = clock.monotonic()
    const wasReloaded = now - (previous?.registeredAt ?? Number.NEGATIVE_INFINITY) < stretched(clock, RELOAD_TIMEOUT_MS)
    if (previous !== undefined && (previous.pid === pid || wasReloaded)) return { ...previous, pid }
    return { pid, since: now, registeredAt: undefined }
  }

  /** Since when the head has not known this node, or when slurmd was last restarted because of that. */
  let unknownSince: number | undefined

  /**
   * A dynamic node is created only when slurmd starts. A new head has the old one's address, so nothing else tells
   * slurmd that the head has lost it. Running jobs survive the restart.
   */
  const reconcileRegistration = async (isKnown: boolean, signal: AbortSignal) => {
    const now = clock.monotonic()
    unknownSince = isKnown ? undefined : (unknownSince ?? now)
    if (now - (unknownSince ?? now) < stretched(clock, UNREGISTERED_TIMEOUT_MS)) return
    unknownSince = now
    log.info({}, 'restarting slurmd, because the head does not know this node')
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

  const reconcileJobs = async (
    known: NonNullable<typeof contact>,
    node: SlurmNode,
    hasSteps: boolean,
    signal: AbortSignal,
  ) => {
    const now = clock.monotonic()
    emptySince = node.isBusy && !hasSteps ? (emptySince ?? now) : undefined
    const isDue =
      known.registeredAt === undefined
        ? now - known.since >= REGISTER_AFTER_MS
        : now - (emptySince ?? now) >= REGISTER_AFTER_MS && now - known.registeredAt >= REGISTER_INTERVAL_MS
    if (!isDue) return
    // An idle node has nothing to compare, and must not delay a later comparison.
    known.registeredAt = node.isBusy ? now : Number.NEGATIVE_INFINITY
    if (!node.isBusy) return
    log.info({}, 'reloading slurmd, so that the head compares its jobs with those that run here')
    await run(['sh', '-c', `kill -HUP ${known.pid}`], signal)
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
    const previous = contact
    contact = undefined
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
    // A reload would make the node register, which returns it to service.
    if (isCordoned(node)) return { state: 'cordoned', message: formatNodeState(node) }
    contact = continueContact(previous, slurmd.pid)
    await reconcileResponse(slurmd.pid, node, signal)
    await reconcileJobs(contact, node, hasSteps, signal)
    if (await resumeAfterLaunch(settings.name, node, signal))
      return { state: 'pending', message: 'the Slurm node is being resumed' }
    return checkNode(node, settings, deps.isReportedByHead() || clock.monotonic() - contact.since >= HEAD_PROBE_MS)
  }
}

/** @param isProbed - whether the head would have drained the node by now if it could not reach it */
function checkNode(node: SlurmNode, { noLimits }: WorkerSettings, isProbed: boolean): WorkerCheck {
  if (node.reason.startsWith(UNREACHABLE_FROM_HEAD)) return { state: 'cut-off', message: node.reason }
  if (node.reason === DRAIN_REASON) return { state: 'pending', message: 'the Slurm node has not been resumed' }
  if (parseNodeState(node.state).availability !== 'accepting')
    return { state: 'unusable', message: formatNodeState(node) }
  if (!isProbed) return { state: 'pending', message: 'the head is checking its connection to slurmd' }
  if (noLimits === undefined) return { state: 'usable' }
  return {
    state: 'usable',
    unenforcedLimits: `some job limits are not enforced: ${noLimits}`,
  }
}
