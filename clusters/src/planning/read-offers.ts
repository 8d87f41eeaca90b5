import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { CloudsApi } from '@muster/protocol/api/clouds-api.ts'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import type { CloudOffer } from '@muster/protocol/wire/clouds.ts'
import type { ClusterCloud } from '@muster/protocol/wire/clusters.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { knownCloud } from '../definition/definition-clouds.ts'
import { roomIn, shareIn } from './cloud-share.ts'
import { describeAllowance } from './offer-words.ts'
import type { OfferAnswer } from './plan-deployment.ts'

/** Longest wait for the offers of all clouds together. */
const OFFER_TIMEOUT_MS = 3000

/** How offers are read. */
export interface ReadOffersOptions {
  readonly signal?: AbortSignal | undefined
  /** @default `OFFER_TIMEOUT_MS` */
  readonly timeoutMs?: number
  /** Bytes of user-data that machines of the cluster need. */
  readonly userDataBytes: number
}

/**
 * Reads what can be had in the clouds of a definition, all at once. A cloud that cannot be used says why; it never holds up
 * the others.
 *
 * @param clouds - of the definition
 * @param known - clouds that the account may use
 */
export async function readOffers(
  api: CloudsApi,
  clouds: readonly ClusterCloud[],
  known: readonly Cloud[],
  { signal, timeoutMs = OFFER_TIMEOUT_MS, userDataBytes }: ReadOffersOptions,
): Promise<ReadonlyMap<string, OfferAnswer>> {
  const limit = AbortSignal.timeout(timeoutMs)
  const answerOf = async (wanted: ClusterCloud): Promise<OfferAnswer> => {
    const cloud = knownCloud(wanted, known)
    if (cloud === undefined) return { silence: reasonUnknown(wanted, known) }
    const reason = reasonAgainst(cloud)
    if (reason !== undefined) return { silence: reason }
    try {
      const { offer } = await api.offer(cloud.id, { signal: signal ? AbortSignal.any([signal, limit]) : limit })
      if (offer.maxUserDataBytes >= userDataBytes) return shareOf(cloud, offer)
      return { silence: `it takes ${offer.maxUserDataBytes} bytes of user-data, and ${userDataBytes} are needed` }
    } catch (error) {
      signal?.throwIfAborted()
      if (error instanceof ApiError) {
        return { silence: error.code === 'no-offer' ? 'its agent has not said yet what it offers' : error.message }
      }
      if (limit.aborted) return { silence: `there was no answer within ${timeoutMs / 1000} s` }
      throw error
    }
  }
  return new Map(await Promise.all(clouds.map(async (cloud) => [cloud.name, await answerOf(cloud)] as const)))
}

function reasonAgainst({ isEnabled, isEnrolled, isOnline }: Cloud): string | undefined {
  if (!isEnabled) return 'it is switched off'
  if (!isEnrolled) return 'it has no agent yet; start one first'
  return isOnline ? undefined : 'its agent is silent'
}

function reasonUnknown({ name, cloud }: ClusterCloud, known: readonly Cloud[]): string {
  if (cloud !== undefined) return `${cloud} is not open to you`
  const other = known.find((one) => one.name === name)
  if (other === undefined) return `you have no cloud of this name${knownWords(known.map(referenceOf))}`
  return `it is not yours: to use that of ${other.owner}, write "cloud: ${referenceOf(other)}"`
}

function knownWords(names: readonly string[]): string {
  if (names.length === 0) return ''
  return `; you have ${names.slice(0, 3).join(', ')}${names.length > 3 ? ', …' : ''}`
}

/** What somebody else's cloud offers to this account. */
function shareOf(cloud: Cloud, offer: CloudOffer): OfferAnswer {
  const share = shareIn(cloud)
  if (share === undefined || Object.keys(share.allowance).length === 0) return { offer }
  const limit = `${cloud.owner} allows you ${describeAllowance(share.allowance)}`
  return { offer: { ...offer, room: roomIn(cloud, offer.room) }, limit }
}
