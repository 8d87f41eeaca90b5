import type { Deployment } from '../deployments/open-deployment.ts'

type DesiredFields = Pick<Deployment, 'machines' | 'drained' | 'isEnding' | 'isPaused' | 'leaving' | 'destination'>

/** Formats the event message for a change made with `--via`. @param who - name of the owner's client */
export function formatChange(clientName: string, before: DesiredFields, after: DesiredFields): string {
  const prefix = `${clientName} made a change with --via: `
  if (after.isEnding) return `${prefix}terminate all machines`
  const counts = after.machines.flatMap((item, index) => {
    const oldCount = before.machines[index]?.count ?? 0
    return oldCount === item.count ? [] : [`${item.service} in ${item.cloud} ${oldCount} → ${item.count}`]
  })
  const drained = after.drained.length - before.drained.length
  const machines = `${Math.abs(drained)} ${Math.abs(drained) === 1 ? 'machine' : 'machines'}`
  const drains = drained === 0 ? [] : [`${machines} ${drained > 0 ? 'drained' : 'resumed'}`]
  const pause = before.isPaused === after.isPaused ? [] : [after.isPaused ? 'launches paused' : 'launches resumed']
  const isNew = (cloud: string) => !before.leaving.includes(cloud)
  const evacuations = after.leaving.filter(isNew).map((cloud) => `workers move out of ${cloud}`)
  const restorations = before.leaving
    .filter((cloud) => !after.leaving.includes(cloud))
    .map((cloud) => `${cloud} is back in use`)
  const preference = after.destination === undefined ? 'no preferred cloud' : `new workers prefer ${after.destination}`
  const migration = [...evacuations, ...restorations, ...(before.destination === after.destination ? [] : [preference])]
  return `${prefix}${[...counts, ...drains, ...pause, ...migration].join(', ') || 'no changes'}`
}
