import { join } from 'node:path'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import type { ForwardedEndpoint } from '@muster/protocol/wire/clusters/network-report.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { Type } from 'typebox'
import type { ForwardingSettings } from '../config/agent-settings.ts'
import { defineEntry } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'
import { assignPorts, PortClaim } from './assign-ports.ts'
import { FORWARDING_FILE, type Forward, firstPortsOf, isSameForward, readTable } from './forwarding-table.ts'
import {
  type FollowerDeps,
  followPublicMachines,
  hasPublicAccess,
  type MachineSources,
  slotKeyOf,
} from './public-machines.ts'

const PORT_CLAIMS = defineEntry('forwarded-ports', Type.Array(PortClaim))

/** Decides which ports are forwarded to which machines, and tracks which of them work. */
export interface ForwardingController {
  readonly service: Service
  /** Where a machine is reached. Undefined unless the kernel forwards that port to it. */
  endpointOf(record: InstanceRecord): ForwardedEndpoint | undefined
  /** Why a joined machine with public access has no endpoint, as a lower-case clause. Undefined for all others. */
  whyNotForwarded(record: InstanceRecord): string | undefined
}

/** Dependencies of `createForwardingController`. */
export interface ForwardingDeps extends FollowerDeps {
  readonly settings: ForwardingSettings
  readonly stateFolder: string
  readonly journal: Pick<Journal, 'getEntry' | 'setEntry'>
  readonly changeNotifier: Pick<Notifier, 'notify'>
}

/** Creates the controller with the port claims from the journal. */
export function createForwardingController(deps: ForwardingDeps): ForwardingController {
  const { settings, journal } = deps
  const ports = firstPortsOf(settings.ports)
  let claims: readonly PortClaim[] = PORT_CLAIMS.get(journal) ?? []
  let written: readonly Forward[] | undefined
  /** Undefined while the root process is not running. */
  let applied: readonly Forward[] | undefined

  async function reconcile(sources: MachineSources): Promise<void> {
    const next = assignPorts(claims, { ...sources, ports })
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
    service: followPublicMachines('forwarding', deps, reconcile),
  }
}
