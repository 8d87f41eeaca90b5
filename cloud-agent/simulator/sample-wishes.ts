import type { SpotWish } from '@muster/protocol/wire/clusters.ts'
import type { ServiceWish } from '../src/places/change-places.ts'

const SIZE = { flavor: 'small', cpus: 1, memoryMiB: 1024 }

/** A head, and workers that need it. @param count - of the workers; without any, there is no head either */
export function headAndWorkers(count: number, build: string, spot: SpotWish | undefined): readonly ServiceWish[] {
  const common = { build, size: SIZE, awaited: 0 }
  return [
    { ...common, service: 'head', isFixed: true, isSingle: true, count: count === 0 ? 0 : 1, dependsOn: [] },
    {
      ...{ ...common, service: 'worker', isFixed: false, isSingle: false, count, dependsOn: ['head'] },
      ...(spot === undefined ? {} : { spot }),
    },
  ]
}
