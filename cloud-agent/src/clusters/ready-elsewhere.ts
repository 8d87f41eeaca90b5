import type { MachineReport } from '@muster/protocol/wire/deployments.ts'
import type { Bell } from '@muster/runtime/async/bell.ts'
import { followBell } from '@muster/runtime/async/follow-bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { machinesHere } from '../deployments/cluster-wish.ts'
import { type Deployment, hasOwnScaling } from '../deployments/open-deployment.ts'
import type { Keeper } from '../keeper/keeper.ts'
import { type AskColleague, colleaguesOf } from '../owner/colleagues.ts'
import { placesOf } from '../places/ledger.ts'
import { isServing } from '../places/place.ts'

/** How many machines of other clouds work. Workers are not heard across clouds, so their agents are asked. */
export interface ReadyElsewhere {
  readonly service: Service
  /** 0 while nobody has answered. */
  count(cluster: string, service: string, cloud: string): number
}

/** What the watch depends on. */
export interface ReadyElsewhereDeps {
  readonly clock: Clock
  /** Rings when deployments or places have changed. */
  readonly changed: Bell
  readonly keeper: Pick<Keeper, 'ledger'>
  readonly ask: AskColleague
  deployments(): ReadonlyMap<string, Deployment>
}

const ASK_EVERY_MS = 10_000
/** However much changes, nobody is asked more often. */
const SHORTEST_GAP_MS = 3_000

/** Asks while machines here wait for those that take over from them. */
export function createReadyElsewhere({ clock, changed, keeper, ask, deployments }: ReadyElsewhereDeps): ReadyElsewhere {
  const ready = new Map<string, number>()

  const isMoving = (deployment: Deployment) => {
    // Workers that come and go by themselves are not moved: new ones come wherever there is room.
    if (deployment.isEnding || hasOwnScaling(deployment)) return false
    const own = placesOf(keeper.ledger(), deployment.cluster)
    return deployment.definition.services.some(({ name, kind }) => {
      const here = own.filter((place) => place.slot.service === name && isServing(place)).length
      return kind === 'scalable' && here > (machinesHere(deployment, name)?.count ?? 0)
    })
  }

  const look = async (deployment: Deployment, signal: AbortSignal) => {
    const { cluster, definition } = deployment
    for (const colleague of colleaguesOf(deployment)) {
      const answer = await ask(cluster, colleague, { type: 'report' }, signal)
      if (answer === undefined) continue
      for (const service of definition.services) {
        const own = answer.cloud.machines.filter((machine) => machine.service === service.name)
        const isDone = ({ context }: MachineReport) => service.context === undefined || context?.state === 'configured'
        const working = own.filter((machine) => machine.phase === 'joined' && isDone(machine)).length
        ready.set(keyOf(cluster, service.name, colleague.cloud), working)
      }
    }
  }

  return {
    count: (cluster, service, cloud) => ready.get(keyOf(cluster, service, cloud)) ?? 0,
    service: {
      name: 'machines elsewhere',
      async run({ signal, ready: isReady }) {
        isReady()
        const turn = async () => {
          const moving = [...deployments().values()].filter(isMoving)
          if (moving.length === 0) return ready.clear()
          const before = JSON.stringify([...ready])
          for (const deployment of moving) await look(deployment, signal)
          if (JSON.stringify([...ready]) !== before) changed.ring()
          await clock.sleep(SHORTEST_GAP_MS, signal)
        }
        await followBell(turn, { bell: changed, everyMs: ASK_EVERY_MS, clock, signal })
      },
    },
  }
}

function keyOf(cluster: string, service: string, cloud: string): string {
  return `${cluster} ${service} ${cloud}`
}
