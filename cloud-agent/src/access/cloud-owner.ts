import { digestText } from '@muster/contexts/context/digest.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { isAcceptedBy } from '@muster/protocol/orders/ownership-transfer.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { CloudTakeOver } from '@muster/protocol/wire/clusters/cloud-access.ts'
import type { EnrolledAgent } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { OwnershipTransfer } from '@muster/protocol/wire/machines/machine-access.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Static, Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'
import type { OwnerKeyrings } from './owner-keyrings.ts'
import type { PendingTransfer, SignedUsers } from './signed-users.ts'

/** Tracks which account owns this agent's cloud. */
export interface CloudOwner {
  /** The owner's account ID. */
  id(): string
  /**
   * Applies an ownership transfer if the current owner signed it and the new owner accepted it.
   *
   * @returns whether it was applied
   */
  applyTransfer(transfer: OwnershipTransfer, targets: TransferTargets): boolean
}

/**
 * The owner after a transfer. The entry is valid only for the enrollment that it was stored with, because re-enrolling
 * sets the owner again.
 */
const TransferredOwner = Type.Object({ enrollment: Type.String(), owner: Type.String() })
type TransferredOwner = Static<typeof TransferredOwner>

const JOURNAL_KEY = 'cloud owner'

/** The components that are updated when ownership is transferred. */
export interface TransferTargets {
  readonly keyrings: Pick<OwnerKeyrings, 'adopt'>
  readonly signedUsers: Pick<SignedUsers, 'apply' | 'pendingTransfer'>
}

/** Loads the owner from the enrollment, or from a later transfer stored in the journal. */
export function openCloudOwner(
  { owner, cloudId, token }: Pick<EnrolledAgent, 'owner' | 'cloudId' | 'token'>,
  journal: Pick<Journal, 'getEntry' | 'setEntry'>,
  log: Log,
): CloudOwner {
  const enrollment = digestText(token)
  const stored = decodeJson(TransferredOwner, JSON.stringify(journal.getEntry(JOURNAL_KEY) ?? null))
  let id = stored?.enrollment === enrollment ? stored.owner : owner
  return {
    id: () => id,
    applyTransfer({ accessList, takeOver }, { keyrings, signedUsers }) {
      // Only the latest access list counts, so an old transfer cannot be accepted again.
      signedUsers.apply(accessList)
      const keyring = acceptedKeyring(takeOver, cloudId, signedUsers.pendingTransfer())
      if (keyring === undefined) return false
      // Store the keyring first. If the new owner had no known clients, the coordinator could add a client of its own.
      keyrings.adopt(keyring)
      journal.setEntry(JOURNAL_KEY, { enrollment, owner: keyring.accountId } satisfies TransferredOwner)
      id = keyring.accountId
      log.info({ owner: id }, 'cloud ownership was transferred')
      return true
    },
  }
}

function acceptedKeyring(
  takeOver: string,
  cloudId: string,
  pendingTransfer: PendingTransfer | undefined,
): Keyring | undefined {
  try {
    const accepted = readStatement('take-over', CloudTakeOver, decodeBase64url(takeOver))
    const matches =
      accepted.value.cloudId === cloudId && isAcceptedBy(accepted, pendingTransfer?.heir, pendingTransfer?.version ?? 0)
    return matches ? accepted.value.keyring : undefined
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
