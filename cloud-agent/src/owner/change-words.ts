import type { Deployment } from '../deployments/open-deployment.ts'

type Wanted = Pick<Deployment, 'machines' | 'drained' | 'isEnding' | 'isPaused' | 'leaving' | 'destination'>

/** What an order of the owner has changed, in words for people. @param who - his browser or command line */
export function changeWords(who: string, before: Wanted, after: Wanted): string {
  const head = `${who} has ordered without the coordinator: `
  if (after.isEnding) return `${head}all machines end`
  const counts = after.machines.flatMap((one, index) => {
    const old = before.machines[index]?.count ?? 0
    return old === one.count ? [] : [`${one.service} in ${one.cloud} ${old} → ${one.count}`]
  })
  const drained = after.drained.length - before.drained.length
  const machines = `${Math.abs(drained)} ${Math.abs(drained) === 1 ? 'machine' : 'machines'}`
  const drains = drained === 0 ? [] : [`${machines} ${drained > 0 ? 'drained' : 'resumed'}`]
  const pause = before.isPaused === after.isPaused ? [] : [after.isPaused ? 'no machine is started' : 'its pause ends']
  const isNew = (cloud: string) => !before.leaving.includes(cloud)
  const left = after.leaving.filter(isNew).map((cloud) => `workers leave ${cloud}`)
  const used = before.leaving.filter((cloud) => !after.leaving.includes(cloud)).map((cloud) => `${cloud} is used again`)
  const first =
    after.destination === undefined ? 'no cloud comes first' : `new workers start in ${after.destination} first`
  const course = [...left, ...used, ...(before.destination === after.destination ? [] : [first])]
  return `${head}${[...counts, ...drains, ...pause, ...course].join(', ') || 'nothing changes'}`
}
