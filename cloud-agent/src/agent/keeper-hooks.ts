import { machineName } from '@muster/clusters/definition/slots.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { requestMachine } from '../clusters/machine-request.ts'
import { eventOfChange } from '../exchange/place-event.ts'
import type { KeeperHooks } from '../keeper/keeper.ts'
import type { Phase, Place } from '../places/place.ts'
import { withPlaceChange } from '../scaling/evicted-workers.ts'
import type { AgentDeps, AgentParts } from './agent-parts.ts'

/** Phases that begin when a machine has taken or left room at the cloud. */
const ROOM_CHANGES: ReadonlySet<Phase> = new Set(['booting', 'gone'])

/** What the other parts do when a machine is asked for, changes or is gone. @param partsOf - called later only */
export function createKeeperHooks(
  { clock, log, enrollment }: AgentDeps,
  {
    changed,
    seen,
    events,
    deployments,
    scaling,
  }: Pick<AgentParts, 'changed' | 'seen' | 'events' | 'deployments' | 'scaling'>,
  partsOf: () => Pick<AgentParts, 'clusters' | 'offers'>,
): KeeperHooks {
  /** Tells the mesh that a machine is gone. */
  const forget = ({ cluster, slot, peer }: Place) => {
    const node = partsOf().clusters.nodeOf(cluster)
    if (node === undefined || peer === undefined) return
    node.confirmGone(peer)
    const service = deployments
      .all()
      .get(cluster)
      ?.definition.services.find(({ name }) => name === slot.service)
    // Machines look for servers, and would be sent to this one until its records end.
    if (service === undefined || service.kind === 'scalable') return
    node
      .expel(peer)
      .catch((error: unknown) =>
        log.warn({ error, cluster, peer }, 'cannot remove a machine that is gone from its cluster'),
      )
  }
  return {
    requestFor(place) {
      const { clusters } = partsOf()
      const node = clusters.nodeOf(place.cluster)
      const entrance = node && {
        node,
        coordinator: enrollment.agent.coordinator,
        addresses: clusters.addresses(),
        maxUserDataBytes: seen.cloud.traits.maxUserDataBytes,
      }
      return requestMachine(place, deployments.all().get(place.cluster), entrance)
    },
    // It asks by itself what it shall be, and is answered when that changes.
    tellMachine: () => changed.ring(),
    onChange(change) {
      const event = eventOfChange(change, clock.now())
      if (event !== undefined) events.add(event)
      const { before, after } = change
      const { services = [], clouds = [] } = deployments.all().get(after.cluster)?.definition ?? {}
      scaling.changeEvicted(after.cluster, (evicted) => withPlaceChange(evicted, change, { services, clouds }))
      scaling.fizzles.learn(change, services, clock.now())
      scaling.gone.learn(change, services)
      if (after.phase === 'gone') forget(after)
      if (after.phase !== before?.phase && ROOM_CHANGES.has(after.phase)) partsOf().offers.lookAgain()
      changed.ring()
    },
    onStrays(cluster, instances) {
      const text = `deletes machines that belong to none of its services: ${instances.join(', ')}`
      events.add({ cluster, at: isoTime(clock.now()), text, isTrouble: true })
    },
    onConsole(place, lines) {
      const text = 'left these last lines on its console'
      const at = isoTime(clock.now())
      events.add({
        cluster: place.cluster,
        at,
        machine: machineName(place.slot),
        text,
        details: lines,
        isTrouble: true,
      })
      changed.ring()
    },
  }
}
