import { join } from 'node:path'
import type { InstanceCache } from '@muster/clouds/cloud/instance-cache.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import type { ForwardedEndpoint } from '@muster/protocol/wire/clusters/network-report.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import type { ForwardingSettings } from '../config/agent-settings.ts'
import { defineEntry } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'
import { assignPorts, hasPublicAccess, PortClaim, type PortInputs, slotKeyOf } from './assign-ports.ts'
import { FORWARDING_FILE, type Forward, firstPortsOf, isSameForward, readTable } from './forwarding-table.ts'

const PORT_CLAIMS = defineEntry('forwarded-ports', Type.Array(PortClaim))
const INTERVAL_MS = 500
/** Minimum time between two requests for an unknown address, and the timeout of each. */
const LOOKUP_INTERVAL_MS = 10_000

/** Decides which ports are forwarded to which machines, and tracks which of them work. */
export interface ForwardingController {
  readonly service: Service
  /** Where a machine is reached. Undefined unless the kernel forwards that port to it. */
  endpointOf(record: InstanceRecord): ForwardedEndpoint | undefined
  /** Why a joined machine with public access has no endpoint, as a lower-case clause. Undefined for all others. */
  whyNotForwarded(record: InstanceRecord): string | undefined
}

/** Dependencies of `createForwardingController`. */
export interface ForwardingDeps extends Pick<PortInputs, 'deploymentOf'> {
  readonly clock: Clock
  readonly log: Log
  readonly settings: ForwardingSettings
  readonly stateFolder: string
  readonly journal: Pick<Journal, 'getEntry' | 'setEntry'>
  readonly changeNotifier: Pick<Notifier, 'notify'>
  readonly instanceCache: InstanceCache
  records(): ReadonlyMap<string, InstanceRecord>
}

/** Creates the controller with the port claims from the journal. */
export function createForwardingController(deps: ForwardingDeps): ForwardingController {
  const { clock, log, settings, journal, instanceCache } = deps
  const ports = firstPortsOf(settings.ports)
  let claims: readonly PortClaim[] = PORT_CLAIMS.get(journal) ?? []
  let written: readonly Forward[] | undefined
  /** Undefined while the root process is not running. */
  let applied: readonly Forward[] | undefined
  let polledAt = Number.NEGATIVE_INFINITY
  let isFailing = false

  async function reconcile(): Promise<void> {
    const inputs = { ...deps, ports, records: deps.records().values(), instanceOf: instanceCache.instance }
    const next = assignPorts(claims, inputs)
    if (!isSameJson(next, claims)) {
      PORT_CLAIMS.set(journal, next)
      claims = next
      deps.changeNotifier.notify()
    }
    const table = claims.flatMap(({ forward }) => forward ?? [])
    if (!isSameJson(table, written)) await replaceFile(join(deps.stateFolder, FORWARDING_FILE), JSON.stringify(table))
    written = table
    const status = await readTable(settings.statusFile)
    if (isSameJson(status, applied)) return
    applied = status
    deps.changeNotifier.notify()
  }

  /** The cached instance often predates its address, and the next listing may be a minute away. */
  async function pollAddresses(signal: AbortSignal): Promise<void> {
    const unknown = claims.flatMap(({ record = '', forward }) =>
      forward === undefined ? (deps.records().get(record)?.instance ?? []) : [],
    )
    if (unknown.length === 0 || clock.monotonic() - polledAt < LOOKUP_INTERVAL_MS) return
    polledAt = clock.monotonic()
    const deadline = timeoutSignal(clock, LOOKUP_INTERVAL_MS, signal)
    // The reconciler reports a cloud that does not respond.
    await Promise.allSettled(unknown.map((id) => instanceCache.cloud.get(id, deadline.signal)))
    deadline.cancel()
  }

  const endpointOf = ({ name }: InstanceRecord) => {
    const forward = claims.find(({ record }) => record === name)?.forward
    const isApplied = forward !== undefined && applied?.some((one) => isSameForward(one, forward)) === true
    return isApplied ? { address: settings.address, port: forward.port } : undefined
  }

  return {
    endpointOf,
    whyNotForwarded(record) {
      if (record.phase !== 'joined' || !hasPublicAccess(record, deps) || endpointOf(record) !== undefined)
        return undefined
      const claim = claims.find(({ slot }) => slot === slotKeyOf(record))
      if (claim === undefined && claims.length === ports.length)
        return `all ports of the gateway are in use: "forward_ports" is enough for ${ports.length} public machines`
      if (applied === undefined) return 'the service muster-forward is not running on the gateway'
      return claim?.record === record.name && claim.forward === undefined
        ? 'the cloud has not reported its address, so the gateway cannot forward ports to it'
        : 'the gateway does not forward its ports yet'
    },
    service: {
      name: 'forwarding',
      async run({ signal, ready }) {
        while (!signal.aborted) {
          try {
            await reconcile()
            isFailing = false
          } catch (error) {
            if (!isFailing) log.error({ error }, 'failed to update the forwarding table; retrying')
            isFailing = true
          }
          ready()
          await pollAddresses(signal)
          await clock.sleep(INTERVAL_MS, signal).catch(() => undefined)
        }
      },
    },
  }
}
