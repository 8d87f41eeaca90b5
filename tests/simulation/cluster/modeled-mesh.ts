import type { MemberView } from '@muster/mesh/mesh.ts'
import type { ClusterMesh, ClusterMeshOptions } from './cluster-mesh.ts'
import { createSameList } from './same-list.ts'
import type { Site } from './site.ts'

/** Maximum delivery delay. The real mesh detects a silent host within this time, and everything else sooner. */
const LONGEST_DELAY_MS = 13_000
/** A lost record is republished after this time. */
const REFRESH_MS = 30_000
const NOBODY: readonly MemberView[] = []

/** What one member knows of the machines of one cloud. */
interface Delivery {
  /** The actual current members. */
  readonly latest: () => readonly MemberView[]
  /** Fraction of records lost in transit, or undefined if delivery is local. */
  readonly loss: number | undefined
  known: readonly MemberView[]
  /** When the pending update arrives, or undefined if there is none. */
  dueAt: number | undefined
}

/** Models record delivery: delayed, lost and republished, or blocked by a partition. */
export function createModeledMesh({ random, sites, network, travel }: ClusterMeshOptions): ClusterMesh {
  let now = 0
  const deliveries: Delivery[] = []
  const delayMs = (loss: number) => {
    let ms = random.integer(LONGEST_DELAY_MS)
    while (random.fraction() < loss) ms += REFRESH_MS
    return ms
  }
  const observe = (cloud: string, isAgent: boolean) => {
    const own = sites.map((site: Site): Delivery => {
      const isNear = site.name === cloud
      const members = isAgent ? site.fixedMembers : site.members
      const latest = () => (network.isOpen(site.name, cloud) ? members() : NOBODY)
      // An agent admits its own cloud's machines, so it sees them immediately.
      const nearLoss = isAgent ? undefined : 0
      return { latest, loss: isNear ? nearLoss : travel.lost, known: NOBODY, dueAt: undefined }
    })
    deliveries.push(...own)
    const join = createSameList<MemberView>()
    const observer = { view: NOBODY, update: () => (observer.view = join(own.map(({ known }) => known))) }
    return observer
  }
  const head = observe(sites[0]?.name ?? '', false)
  const agents = new Map(sites.map(({ name }) => [name, observe(name, true)]))

  /** @returns whether an update arrived */
  const deliver = (delivery: Delivery, stepMs: number) => {
    const latest = delivery.latest()
    if (latest !== delivery.known) delivery.dueAt ??= delivery.loss === undefined ? now : now + delayMs(delivery.loss)
    if (delivery.dueAt === undefined || delivery.dueAt >= now + stepMs) return false
    delivery.known = latest
    delivery.dueAt = undefined
    return true
  }

  return {
    step(ms) {
      now += ms
      let hasArrived = false
      for (const delivery of deliveries) hasArrived = deliver(delivery, ms) || hasArrived
      if (hasArrived) for (const observer of [head, ...agents.values()]) observer.update()
    },
    viewOfHead: () => head.view,
    viewOfAgent: (cloud) => agents.get(cloud)?.view ?? NOBODY,
  }
}
