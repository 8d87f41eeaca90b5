import { digestText } from '@muster/contexts/context/digest.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { isAcceptedBy } from '@muster/protocol/orders/take-over.ts'
import { CloudTakeOver } from '@muster/protocol/wire/cloud-access.ts'
import type { EnrolledAgent } from '@muster/protocol/wire/cloud-agents.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import type { HandOver } from '@muster/protocol/wire/machine-access.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Static, Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'
import type { OwnerKeyrings } from './owner-keyrings.ts'
import type { CloudOffer, SignedUsers } from './signed-users.ts'

/** Whose cloud this agent serves. */
export interface CloudOwner {
  /** Id of the account. */
  id(): string
  /**
   * Follows a hand-over if the present owner has offered the cloud, and the heir has accepted.
   *
   * @returns whether it is followed
   */
  handOver(handOver: HandOver, targets: HandOverTargets): boolean
}

/** Who has taken the cloud over since the agent has enrolled. Void after another enrollment, which names the owner of that day. */
const Heir = Type.Object({ enrollment: Type.String(), owner: Type.String() })
type Heir = Static<typeof Heir>

const FACT = 'cloud owner'

/** What a hand-over changes. */
export interface HandOverTargets {
  readonly keyrings: Pick<OwnerKeyrings, 'adopt'>
  readonly signedUsers: Pick<SignedUsers, 'take' | 'offer'>
}

/** The owner by the enrollment, and by the journal. */
export function openCloudOwner(
  { owner, cloudId, token }: Pick<EnrolledAgent, 'owner' | 'cloudId' | 'token'>,
  journal: Pick<Journal, 'factOf' | 'saveFact'>,
  log: Log,
): CloudOwner {
  const enrollment = digestText(token)
  const stored = decodeJson(Heir, JSON.stringify(journal.factOf(FACT) ?? null))
  let id = stored?.enrollment === enrollment ? stored.owner : owner
  return {
    id: () => id,
    handOver({ offer, takeOver }, { keyrings, signedUsers }) {
      // Only the latest list counts: a former offer cannot be accepted twice.
      signedUsers.take(offer)
      const keyring = acceptedKeyring(takeOver, cloudId, signedUsers.offer())
      if (keyring === undefined) return false
      // In this order: without known clients of the new owner, the coordinator could name some.
      keyrings.adopt(keyring)
      journal.saveFact(FACT, { enrollment, owner: keyring.accountId } satisfies Heir)
      id = keyring.accountId
      log.info({ owner: id }, 'the cloud has another owner')
      return true
    },
  }
}

function acceptedKeyring(takeOver: string, cloudId: string, offer: CloudOffer | undefined): Keyring | undefined {
  try {
    const accepted = readStatement('take-over', CloudTakeOver, decodeBase64url(takeOver))
    const isMeant = accepted.value.cloudId === cloudId && isAcceptedBy(accepted, offer?.heir, offer?.version ?? 0)
    return isMeant ? accepted.value.keyring : undefined
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
