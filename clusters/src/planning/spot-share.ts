import type { SpotSpec } from '@muster/protocol/wire/clusters/clusters.ts'
import type { CatalogResult } from './plan-deployment.ts'

/** Tolerance for floating-point products that fall just short of an integer. */
const ROUNDING_TOLERANCE = 1e-9

/** How many of the machines in one cloud should be spot instances. */
export function spotCount({ share }: SpotSpec, machines: number): number {
  return Math.floor(share * machines + ROUNDING_TOLERANCE)
}

/** How many of a service's planned machines in one cloud are spot instances. */
export interface PlannedSpot {
  /** Number of spot instances in this cloud. */
  readonly count: number
  /** Whether the cloud supports spot instances at all. */
  readonly isAvailable: boolean
}

/**
 * Plans the spot instances of a service in one cloud; undefined if the service uses none or the catalog is unavailable.
 */
export function plannedSpot(
  spec: SpotSpec | undefined,
  machines: number,
  result: CatalogResult | undefined,
): PlannedSpot | undefined {
  if (spec === undefined || result === undefined || 'unavailable' in result) return undefined
  const isAvailable = result.catalog.hasSpot === true
  return { isAvailable, count: isAvailable ? spotCount(spec, machines) : 0 }
}
