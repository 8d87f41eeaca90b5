import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { CloudCondition } from '@muster/protocol/wire/clusters/status.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { SignedUsers } from '../access/signed-users.ts'
import type { CatalogPoller } from '../catalog/catalog-poller.ts'
import type { Deployments } from '../deployments/deployments.ts'
import { desiredStateOf } from '../deployments/desired-state.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventLog } from '../events/event-log.ts'
import { enforceAllowances } from '../lifecycle/allowances.ts'
import { type InstanceRecord, mayExist } from '../lifecycle/instance-record.ts'
import { ACCESS_REVOKED, whyRefused } from '../lifecycle/limits.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'
import type { LaunchPolicy } from './launch-policy.ts'

/** Applies the rules of the cloud's owner to running machines, and reports what those rules refuse. */
export interface AllowanceController {
  readonly service: Service
  /** What the cloud's owner does not allow a cluster, however long it waits. */
  conditionsOf(cluster: string): readonly CloudCondition[]
}

/** Dependencies of `createAllowanceController`. */
export interface AllowanceControllerDeps {
  readonly clock: Clock
  readonly changeNotifier: Notifier
  readonly reconciler: Pick<Reconciler, 'dispatch' | 'state'>
  readonly deployments: Pick<Deployments, 'all'>
  readonly catalogPoller: Pick<CatalogPoller, 'flavors' | 'latest'>
  readonly launchPolicy: Pick<LaunchPolicy, 'limits'>
  readonly signedUsers: Pick<SignedUsers, 'isVoid'> | undefined
  readonly events: Pick<EventLog, 'add'>
}

/** Interval when nothing changes, because spending grows and access lists arrive without any notification. */
const RESYNC_INTERVAL_MS = 5_000
const DEBOUNCE_MS = 500
/** How long guests keep their machines after the access list became void, so that the owner can sign it again. */
const VOID_LIST_GRACE_MS = HOUR_MS

/** Creates the controller. */
export function createAllowanceController(deps: AllowanceControllerDeps): AllowanceController {
  const { clock, changeNotifier, reconciler, deployments, catalogPoller, launchPolicy } = deps
  let conditions: ReadonlyMap<string, CloudCondition> = new Map()
  /** The deployments that the conditions are about. */
  let checked: ReadonlyMap<string, Deployment> = new Map()
  let voidSince: number | undefined

  const enforce = () => {
    const now = clock.now()
    voidSince = deps.signedUsers?.isVoid() === true ? (voidSince ?? now) : undefined
    const updates = enforceAllowances(reconciler.state(), {
      now,
      limits: launchPolicy.limits(),
      isRevocationDeferred: voidSince !== undefined && now - voidSince < VOID_LIST_GRACE_MS,
      isDeployed: (cluster) => deployments.all().has(cluster),
      isWorker: ({ cluster, slot }) =>
        deployments
          .all()
          .get(cluster)
          ?.definition.services.find(({ name }) => name === slot.service)?.kind === 'scalable',
    })
    for (const update of updates) reconciler.dispatch({ type: 'record', update })
  }

  /** Only a service that lacks machines counts. Running ones do not need their image anymore. */
  const refusalOf = (deployment: Deployment, records: readonly InstanceRecord[]): string | undefined => {
    const { cluster, isTerminating } = deployment
    const limits = launchPolicy.limits()
    if (isTerminating) return undefined
    if (limits.userOf(cluster).allowance === undefined) return ACCESS_REVOKED
    if (catalogPoller.latest() === undefined) return undefined
    const { services } = desiredStateOf(deployment, { flavors: catalogPoller.flavors(), hasSpot: false }, () => 0)
    for (const { service, count, specHash, size } of services) {
      const reason = whyRefused(limits, cluster, service, size)
      if (reason === undefined) continue
      const current = records.filter((record) => record.slot.service === service && record.specHash === specHash)
      if (current.length < count || !current.every(mayExist)) return `${service} cannot launch: ${reason}`
    }
    return undefined
  }

  const reportRefusals = () => {
    const byCluster = Map.groupBy(reconciler.state().records.values(), ({ cluster }) => cluster)
    const previous = conditions
    const isRedeployed = [...previous.keys()].some((cluster) => checked.get(cluster) !== deployments.all().get(cluster))
    checked = new Map(deployments.all())
    const at = isoTime(clock.now())
    conditions = new Map(
      [...deployments.all()].flatMap(([cluster, deployment]): [string, CloudCondition][] => {
        const message = refusalOf(deployment, byCluster.get(cluster) ?? [])?.slice(0, MAX_MESSAGE_LENGTH)
        if (message === undefined) return []
        const known = previous.get(cluster)
        return [[cluster, known?.message === message ? known : { type: 'refused', message, since: at }]]
      }),
    )
    const added = [...conditions].filter(([cluster, condition]) => previous.get(cluster) !== condition)
    for (const [cluster, { message }] of added)
      deps.events.add({ cluster, at, text: `Refused: ${message}`, isProblem: true })
    if (added.length > 0 || isRedeployed || conditions.size !== previous.size) changeNotifier.notify()
  }

  return {
    conditionsOf(cluster) {
      // A new revision may be the fix, so it must not be reported with the refusal of the previous one.
      const condition = checked.get(cluster) === deployments.all().get(cluster) ? conditions.get(cluster) : undefined
      return condition === undefined ? [] : [condition]
    },
    service: {
      name: 'allowances',
      async run({ signal, ready }) {
        ready()
        const runOnce = async () => {
          enforce()
          reportRefusals()
          await clock.sleep(DEBOUNCE_MS, signal)
        }
        await runOnNotify(runOnce, { notifier: changeNotifier, intervalMs: RESYNC_INTERVAL_MS, clock, signal })
      },
    },
  }
}
