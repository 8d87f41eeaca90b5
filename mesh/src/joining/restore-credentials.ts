import type { Log } from '@muster/runtime/logging/log.ts'
import { MeshError } from '../mesh-error.ts'
import type { StoredDocuments } from '../storage/mesh-storage.ts'
import { verifyForRenewal } from '../trust/certificate.ts'
import { openDefinition, type SignedDefinition } from '../trust/definition.ts'
import type { PeerId } from '../trust/membership.ts'
import { causeOf, type RefusalCause } from '../trust/refusals.ts'
import { addRevocations, NO_REVOCATIONS, type RevocationLists, verifyRevocations } from '../trust/revocation.ts'
import type { Credentials } from './joining.ts'

/** Everything stored documents are checked against. */
export interface RestoreContext {
  readonly cluster: string
  readonly self: PeerId
  readonly now: number
  readonly log: Log
}

/** Result of restoring. The certificate may have expired within the grace period of its renewal. */
export type Restored =
  | { readonly outcome: 'restored'; readonly credentials: Credentials }
  | { readonly outcome: 'none'; readonly cause: RefusalCause; readonly definition: SignedDefinition | undefined }

/**
 * Verifies stored documents. The definition was verified before it was stored, and is not checked against the owner's pin
 * again: the pinned keyring may have left its chain since.
 */
export async function restoreCredentials(kept: StoredDocuments, context: RestoreContext): Promise<Restored> {
  const { cluster, self, now, log } = context
  let definition: SignedDefinition | undefined
  try {
    if (kept.definition !== undefined) definition = openDefinition(kept.definition, cluster)
    const { certificate } = kept
    if (definition === undefined || certificate === undefined) {
      return { outcome: 'none', cause: 'no-certificate', definition }
    }
    const revocations = await mergeRevocations(NO_REVOCATIONS, kept.revocations, definition)
    // If its agent's key has been replaced, the certificate admits the machine nowhere, but can still be renewed.
    const membership = await verifyForRenewal(certificate, { definition, revocations, now, isIssuerIgnored: true })
    if (membership.peer !== self) return { outcome: 'none', cause: 'certificate-other-peer', definition }
    return { outcome: 'restored', credentials: { membership, certificate, definition, revocations } }
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    log.warn({ error, cluster }, 'stored certificate is no longer valid')
    return { outcome: 'none', cause: causeOf(error), definition }
  }
}

/** Adds revocation lists that are valid and newer; ignores the others. */
export async function mergeRevocations(
  lists: RevocationLists,
  tokens: readonly string[],
  definition: SignedDefinition,
): Promise<RevocationLists> {
  let merged = lists
  for (const token of tokens) {
    try {
      merged = addRevocations(merged, await verifyRevocations(token, definition))
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
    }
  }
  return merged
}
