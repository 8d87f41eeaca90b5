import { countWords } from '@muster/protocol/format/count.ts'
import type { CloudAllowance, OfferedFlavor, OfferedRoom, Price } from '@muster/protocol/wire/clouds.ts'
import type { PlannedMachines } from './plan-deployment.ts'

/** What may still be taken: `12 machines, 40 CPUs, 96 GiB of memory`. */
export function describeRoom(room: OfferedRoom): string {
  const parts = roomParts(room)
  return parts.length === 0 ? 'no known limit' : parts.join(', ')
}

/** What the owner of a cloud lets one account use: `5 machines, 200.00 EUR a month`. */
export function describeAllowance({ machines, launchesPerMinute, moneyPerMonth, ...rest }: CloudAllowance): string {
  const parts = [
    ...roomParts({ ...rest, ...(machines === undefined ? {} : { instances: machines }) }),
    ...(launchesPerMinute === undefined ? [] : [`${countWords(launchesPerMinute, 'new machine')} a minute`]),
    ...(moneyPerMonth === undefined ? [] : [`${describePrice(moneyPerMonth)} a month`]),
  ]
  return parts.length === 0 ? 'no limit of its own' : parts.join(', ')
}

/** Size of a machine: `2 CPUs, 4 GiB`, and its disk if the flavor decides it. */
export function describeSize({
  cpus,
  memoryMiB,
  diskGiB,
}: Pick<OfferedFlavor, 'cpus' | 'memoryMiB' | 'diskGiB'>): string {
  const disk = diskGiB === undefined ? [] : [`${diskGiB} GiB disk`]
  return [countWords(cpus, 'CPU'), describeMemory(memoryMiB), ...disk].join(', ')
}

/** Which part of planned machines may be taken back by their cloud; undefined when no service wants that. */
export function describeSpot({ count, flavor, spot }: PlannedMachines): string | undefined {
  if (spot === undefined || flavor === undefined) return undefined
  if (!spot.isOffered) return 'this cloud has no spot machines: all are ordinary'
  const price = flavor.spotPrice === undefined ? '' : `, ${describePrice(flavor.spotPrice)} an hour each`
  return `${spot.count} of ${count} on spot${price}`
}

/** Amount and currency, with as many digits as small prices need. */
export function describePrice({ amount, currency }: Price): string {
  return `${amount.toFixed(amount > 0 && amount < 1 ? 4 : 2)} ${currency}`
}

function roomParts({ instances, cpus, memoryMiB }: OfferedRoom): readonly string[] {
  return [
    ...(instances === undefined ? [] : [countWords(instances, 'machine')]),
    ...(cpus === undefined ? [] : [countWords(cpus, 'CPU')]),
    ...(memoryMiB === undefined ? [] : [`${describeMemory(memoryMiB)} of memory`]),
  ]
}

function describeMemory(mib: number): string {
  return mib < 1024 ? `${mib} MiB` : `${(mib / 1024).toLocaleString('en', { maximumFractionDigits: 1 })} GiB`
}
