import type { SpotWish } from '@muster/protocol/wire/clusters.ts'
import type { OfferAnswer } from './plan-deployment.ts'

/** Products of fractions fall a little short of whole numbers. */
const ROUNDING = 1e-9

/** How many of the machines in one cloud shall be spot machines. */
export function spotCount({ share }: SpotWish, machines: number): number {
  return Math.floor(share * machines + ROUNDING)
}

/** Planned machines that their cloud may take back. */
export interface PlannedSpot {
  /** Of the machines here. */
  readonly count: number
  /** Whether the cloud has any at all. */
  readonly isOffered: boolean
}

/** The spot machines among those of a service in one cloud; undefined where none are wanted, or the cloud is silent. */
export function plannedSpot(
  wish: SpotWish | undefined,
  machines: number,
  answer: OfferAnswer | undefined,
): PlannedSpot | undefined {
  if (wish === undefined || answer === undefined || 'silence' in answer) return undefined
  const isOffered = answer.offer.hasSpot === true
  return { isOffered, count: isOffered ? spotCount(wish, machines) : 0 }
}
