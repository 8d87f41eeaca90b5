import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { withAccountCheck } from '@muster/clouds/cloud/credential-reload.ts'
import type { InstanceCache } from '@muster/clouds/cloud/instance-cache.ts'
import { formatVolumeLabel } from '@muster/clouds/cloud/volume-label.ts'
import type { VolumeCatalog } from '@muster/clouds/cloud/volumes.ts'
import { CloudOrderError } from '@muster/clusters/operations/cloud-machines.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { AgentEvent } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import type { CloudCondition } from '@muster/protocol/wire/clusters/status.ts'
import { MAX_VOLUMES, type VolumeReport } from '@muster/protocol/wire/clusters/volumes.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import { createTaskGroup, type TaskGroup } from '@muster/runtime/async/task-group.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, intervalSignal, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import { type InstanceRecord, machineNameOf } from '../lifecycle/instance-record.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'
import { whyNotDeletable } from './delete-volume.ts'
import { desiredVolumesOf, type VolumeDeployment } from './desired-volumes.ts'
import {
  type KnownInstance,
  needsList,
  nextCallAt,
  nextVolumes,
  restoredVolumes,
  startCalls,
  type VolumeEvent,
  type VolumeInputs,
} from './next-volumes.ts'
import { StoredVolumeRecord } from './stored-volume-record.ts'
import type { CallError, CallResult, VolumeCall } from './volume-calls.ts'
import { storageByUser, type VolumeLimits } from './volume-limits.ts'
import { countedGiB, type VolumeRecord } from './volume-record.ts'
import { describeVolumeChange, problemOfDesired, volumeReport } from './volume-status.ts'

/** Reconciles the volumes of one cloud account with its deployments. */
export interface VolumeController {
  readonly service: Service
  /** By ID. The map keeps its identity until a record changes. */
  records(): ReadonlyMap<string, VolumeRecord>
  /** Every volume, whether a cluster uses it or not. */
  reports(): readonly VolumeReport[]
  /** The total size in GiB, by the account or group that it is charged to. */
  storageByUser(): ReadonlyMap<string, number>
  /** What keeps a cluster from using its volumes. */
  conditionsOf(cluster: string): readonly CloudCondition[]
  /** For planning. Undefined until the cloud has been polled. */
  catalog(): CloudCatalog['volumes']
  /** Notes that a machine has seen a filesystem on these volumes. Volumes of other machines are ignored. */
  confirmFormatted(machine: InstanceRecord, ids: readonly string[]): void
  /** Notes that a machine no longer uses these volumes. Those that it is still entitled to are ignored. */
  confirmReleased(machine: InstanceRecord, ids: readonly string[]): void
  /**
   * Starts deleting a volume. The caller must have verified the order.
   *
   * @throws {CloudOrderError} not-possible
   */
  delete(id: string, by: 'owner' | 'cloud-owner'): void
}

/** Dependencies of `createVolumeController`. */
export interface VolumeControllerDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>
  readonly instanceCache: InstanceCache
  readonly agentTag: string
  /** Fires when deployments or instance records change. */
  readonly changeNotifier: Notifier
  readonly reconciler: Pick<Reconciler, 'state' | 'dispatch'>
  readonly events: { add(event: Omit<AgentEvent, 'number'>): void }
  /** Interval between lists while there are volumes. */
  readonly listIntervalMs: number
  deployments(): ReadonlyMap<string, VolumeDeployment>
  limits(): Omit<VolumeLimits, 'price'>
}

const VOLUMES = defineEntries('volume', StoredVolumeRecord)
/** Timeout for one driver call, including all of its HTTP requests. */
const CALL_TIMEOUT_MS = 3 * MINUTE_MS
const RESYNC_INTERVAL_MS = 10_000
/** Delay that batches bursts of changes. */
const DEBOUNCE_MS = 100
const LIST_RETRY_MS = 10_000
/** Interval between lists while the agent knows no volume and needs none. */
const IDLE_LIST_INTERVAL_MS = 10 * MINUTE_MS

/** Creates a controller that resumes from the records in the journal. */
export function createVolumeController(deps: VolumeControllerDeps): VolumeController {
  const { clock, log, journal, reconciler, changeNotifier, agentTag } = deps
  const cloud = withAccountCheck(deps.instanceCache.cloud, () => reconciler.state().account)
  let state = restoredVolumes([...VOLUMES.all(journal).values()])
  /** The persisted records. They lag behind the state only after a failed write. */
  let saved = state.records
  /** The result of the last successful poll. `catalog` is undefined if the cloud has no volume service. */
  let polled: { readonly catalog: VolumeCatalog | undefined } | undefined
  let pollError: CallError | undefined
  let reports: readonly VolumeReport[] = []
  let conditions: readonly {
    readonly cluster: string
    readonly revision: number
    readonly condition: CloudCondition
  }[] = []

  const currentLimits = (): VolumeLimits => ({ ...deps.limits(), price: polled?.catalog?.price })

  const currentInputs = (): VolumeInputs => {
    const deployments = deps.deployments()
    const withVolumes = [...deployments.values()].filter(({ definition }) =>
      definition.services.some(({ volumes }) => volumes),
    )
    const records = withVolumes.length + state.records.size === 0 ? [] : [...reconciler.state().records.values()]
    const byCluster = Map.groupBy(records, ({ cluster }) => cluster)
    return {
      now: clock.now(),
      agentTag,
      isCreateRepeatable: cloud.volumes.isCreateRepeatable,
      isSupported: polled === undefined || polled.catalog !== undefined,
      nonce: encodeBase64url(deps.random.bytes(12)),
      limits: currentLimits(),
      desired: withVolumes.flatMap((one) =>
        desiredVolumesOf(one, byCluster.get(one.cluster) ?? [], deps.instanceCache.instance),
      ),
      instances: new Map(
        records.flatMap((record) =>
          record.instance === undefined ? [] : [[record.instance, toKnown(record, deployments.get(record.cluster))]],
        ),
      ),
    }
  }

  const save = (records: typeof saved): boolean => {
    if (records === saved) return true
    try {
      for (const [id, record] of records) if (saved.get(id) !== record) VOLUMES.set(journal, id, record)
      for (const id of saved.keys()) if (!records.has(id)) VOLUMES.delete(journal, id)
      saved = records
      return true
    } catch (error) {
      log.error({ error }, 'failed to write a volume to the journal; volumes are left unchanged until it is writable')
      return false
    }
  }

  const addEvent = (cluster: string, text: string, isProblem: boolean) =>
    deps.events.add({ cluster, at: isoTime(clock.now()), text: text.slice(0, MAX_MESSAGE_LENGTH), isProblem })

  const updateStatus = (inputs: VolumeInputs) => {
    const before = { reports, conditions }
    const listProblem =
      pollError && `cannot be found, because the cloud does not list its volumes: ${pollError.message}`
    reports = [...state.records.values()].slice(0, MAX_VOLUMES).map((record) => volumeReport(state, record, inputs))
    conditions = inputs.desired.flatMap((desired) => {
      const isWaitingForList = !reports.some(
        (one) => one.cluster?.id === desired.cluster.id && one.name === desired.name && one.state !== 'pending',
      )
      const problem = problemOfDesired(state, desired, inputs) ?? (isWaitingForList ? listProblem : undefined)
      if (problem === undefined) return []
      const [cluster, message] = [desired.cluster.id, `volume ${desired.name} ${problem}`.slice(0, MAX_MESSAGE_LENGTH)]
      const known = before.conditions.find((one) => one.cluster === cluster && one.condition.message === message)
      if (known === undefined) addEvent(cluster, `Volume ${desired.name} ${problem}`, true)
      const condition = known?.condition ?? { type: 'volume-failed', message, since: isoTime(inputs.now) }
      return [{ cluster, revision: desired.revision, condition }]
    })
    return !isSameJson(before, { reports, conditions })
  }

  const dispatch = (event: VolumeEvent): VolumeInputs => {
    const [before, inputs] = [state.records, currentInputs()]
    const step = nextVolumes(state, event, inputs)
    state = step.state
    save(state.records)
    for (const { record, cost } of step.charges) {
      const isUsed = inputs.desired.some(
        ({ cluster, name }) => cluster.id === record.cluster?.id && name === record.name,
      )
      const { account } = inputs.limits.userOf(record.account)
      reconciler.dispatch({
        type: 'storage-cost',
        account,
        cost,
        ...(isUsed && record.cluster ? { user: record.cluster } : {}),
      })
    }
    const changed = [...state.records.values()].filter((record) => before.get(record.id) !== record)
    for (const record of changed) {
      for (const text of describeVolumeChange(before.get(record.id), record, inputs))
        if (record.cluster !== undefined) addEvent(record.cluster.id, `Volume ${record.name} ${text}`, false)
    }
    if (changed.length > 0) reconciler.dispatch({ type: 'volumes-changed' })
    if (updateStatus(inputs) || state.records !== before || event.type !== 'tick') changeNotifier.notify()
    return inputs
  }

  const attempt = async <T>(call: (signal: AbortSignal) => Promise<T>, fields: object, signal: AbortSignal) => {
    const deadline = timeoutSignal(clock, CALL_TIMEOUT_MS, signal)
    try {
      return await call(deadline.signal)
    } catch (error) {
      signal.throwIfAborted()
      log.warn({ ...fields, error }, 'volume request failed; retrying')
      // Only a `CloudError` is free of secrets.
      const { code, message } = error instanceof CloudError ? error : UNKNOWN_ERROR
      return { type: 'failed', code, message } as const
    } finally {
      deadline.cancel()
    }
  }

  /** With another account's credentials every volume would seem to be missing, and a duplicate agent would interfere. */
  const isSuspended = () => {
    const { alarm, orphans } = reconciler.state()
    return orphans === undefined || alarm?.reason === 'other-account' || alarm?.reason === 'other-agent'
  }

  /** @returns whether calls can be started */
  const advance = (tasks: TaskGroup): boolean => {
    const inputs = dispatch({ type: 'tick' })
    if (isSuspended()) return false
    const started = startCalls(state, inputs)
    if (!save(started.state.records)) return false
    state = started.state
    for (const { record, call } of started.calls) {
      tasks.start(async (signal) => {
        const send = (callSignal: AbortSignal) => callDriver(cloud, record, call, agentTag, callSignal)
        const result = await attempt(send, { volume: record.id, step: call.type }, signal)
        dispatch({ type: 'result', id: record.id, call, result })
      })
    }
    return true
  }

  const runCalls = async (tasks: TaskGroup, signal: AbortSignal) => {
    while (!signal.aborted) {
      const dueAt = advance(tasks) ? nextCallAt(state) : Infinity
      const pause = intervalSignal(clock, Math.max(0, Math.min(dueAt - clock.now(), RESYNC_INTERVAL_MS)), signal)
      await changeNotifier.next(pause.signal).catch(() => undefined)
      pause.cancel()
      await clock.sleep(DEBOUNCE_MS, signal)
    }
  }

  let polledAt = -Infinity
  const poll = async (signal: AbortSignal) => {
    const isIdle = state.records.size + conditions.length === 0
    const intervalMs =
      pollError !== undefined && !isIdle ? LIST_RETRY_MS : isIdle ? IDLE_LIST_INTERVAL_MS : deps.listIntervalMs
    const startedAt = clock.now()
    const isUrgent = pollError === undefined && needsList(state)
    if (isSuspended() || (!isUrgent && startedAt - polledAt < intervalMs)) return
    polledAt = startedAt
    const list = async (callSignal: AbortSignal) => {
      // This list permits a creation, so it must be of the right account.
      if (needsList(state) && reconciler.state().account !== undefined)
        reconciler.dispatch({ type: 'account', account: await cloud.account(callSignal) })
      const catalog = await cloud.volumes.catalog(callSignal)
      return { type: 'listed', catalog, volumes: catalog ? await cloud.volumes.list(callSignal) : [] } as const
    }
    const result = await attempt(list, { step: 'list' }, signal)
    pollError = result.type === 'failed' ? result : undefined
    if (result.type === 'failed') return changeNotifier.notify()
    if (isSuspended()) return
    polled = { catalog: result.catalog }
    dispatch({ type: 'listed', volumes: result.volumes, startedAt })
  }

  updateStatus(currentInputs())

  return {
    records: () => state.records,
    reports: () => reports,
    storageByUser: () => storageByUser(state.records.values(), deps.limits().userOf),
    conditionsOf(cluster) {
      // A new revision may be the fix, so it must not be reported with the problems of the previous one.
      const revision = deps.deployments().get(cluster)?.revision
      return conditions.flatMap((one) => (one.cluster === cluster && one.revision === revision ? one.condition : []))
    },
    catalog() {
      if (polled === undefined) return undefined
      if (polled.catalog === undefined) return { isSupported: false }
      const { total, price } = currentLimits()
      const usedGiB = [...state.records.values()].reduce((sum, record) => sum + countedGiB(record), 0)
      const free = Math.min(polled.catalog.quota.sizeGiB ?? Infinity, (total.storageGiB ?? Infinity) - usedGiB)
      const freeGiB = Number.isFinite(free) ? Math.max(0, Math.floor(free)) : undefined
      return { isSupported: true, ...withoutUndefined({ price, freeGiB, freeVolumes: polled.catalog.quota.volumes }) }
    },
    confirmFormatted({ instance }, ids) {
      for (const id of ids) {
        const { isNew = false, writer } = state.records.get(id) ?? {}
        if (isNew && writer !== undefined && writer === instance) dispatch({ type: 'formatted', id })
      }
    },
    confirmReleased({ instance, cluster }, ids) {
      for (const id of ids) {
        const isAwaited = state.work
          .get(id)
          ?.attempts.some(({ call }) => call.type === 'wait' && call.instance === instance)
        if (isAwaited === true && instance !== undefined && state.records.get(id)?.cluster?.id === cluster)
          dispatch({ type: 'released', id, instance })
      }
    },
    delete(id, by) {
      const record = state.records.get(id)
      if (record === undefined) return
      const inputs = { ...currentInputs(), deploymentOf: (cluster: string) => deps.deployments().get(cluster) }
      const refusal = whyNotDeletable(state, record, by, inputs)
      if (refusal !== undefined) throw refusal
      const event = { type: 'delete', id, by } as const
      if (!save(nextVolumes(state, event, inputs).state.records)) {
        throw new CloudOrderError('not-possible', "The agent's journal is not writable", {
          hint: 'Free disk space on its host.',
        })
      }
      log.info({ volume: id, name: record.name, account: record.account.owner, by }, 'deleting a volume')
      dispatch(event)
    },
    service: {
      name: 'volumes',
      async run({ signal, ready }) {
        const tasks = createTaskGroup(signal)
        tasks.start(() => runCalls(tasks, signal))
        tasks.start(() =>
          runOnNotify(() => poll(signal), { notifier: changeNotifier, intervalMs: LIST_RETRY_MS, clock, signal }),
        )
        ready()
        await Promise.race([tasks.failure, tasks.settled()])
      },
    },
  }
}

const UNKNOWN_ERROR: CallError = { code: 'ambiguous', message: 'see the log of the cloud agent' }

function toKnown(record: InstanceRecord, deployment: VolumeDeployment | undefined): KnownInstance {
  const { cluster, termination, isStateful } = record
  const isLeaving = termination !== undefined || (deployment?.isTerminating === true && !isStateful)
  return { cluster, name: machineNameOf(record), isLeaving }
}

async function callDriver(
  { volumes, ...cloud }: Cloud,
  record: VolumeRecord,
  call: VolumeCall,
  agent: string,
  signal: AbortSignal,
): Promise<CallResult> {
  const id = record.volume?.id ?? ''
  switch (call.type) {
    case 'create': {
      if (record.request === undefined) throw new Error(`volume ${record.id} has no create request`)
      const tags = { name: record.id, agent, label: formatVolumeLabel({ ...record.account, name: record.name }) }
      return { type: 'created', id: await volumes.create({ ...record.request, tags }, signal) }
    }
    case 'refresh':
    case 'poll': {
      const found = id === '' ? await volumes.find(record.id, signal) : [await volumes.get(id, signal)]
      const volume = found.find((one) => id !== '' || one?.tags?.agent === agent)
      return volume === undefined ? { type: 'missing' } : { type: 'seen', volume }
    }
    case 'check':
    case 'wait':
      return { type: (await cloud.get(call.instance, signal)) === undefined ? 'missing' : 'done' }
    case 'attach':
    case 'detach':
      await volumes[call.type](id, call.instance, signal)
      return { type: 'done' }
    case 'grow':
      await volumes.grow(id, call.sizeGiB, signal)
      return { type: 'done' }
    case 'delete':
      await volumes.delete(id, signal)
      return { type: 'done' }
  }
}
