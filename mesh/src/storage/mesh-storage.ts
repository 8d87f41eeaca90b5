import type { Secret } from '@muster/protocol/secret.ts'
import type { RememberedPeer } from '../membership/dialing/dialing-state.ts'
import type { IssuerJournal } from '../trust/token-registry.ts'

/** The signed documents of a member. */
export interface StoredDocuments {
  /** Own membership certificate; undefined before the first join, and for members that the definition names. */
  readonly certificate: string | undefined
  readonly definition: string | undefined
  /** The newest revocation list of each issuer. */
  readonly revocations: readonly string[]
}

/**
 * The state that a node keeps on disk for one cluster. Reads come from memory; a `save…` is durable when its promise
 * resolves. Concurrent calls run one after the other.
 *
 * All promises reject with `StorageError`: unusable - a file cannot be written; damaged - its content has changed.
 */
export interface MeshStorage {
  readonly folder: string
  /** Returns the 32 secret bytes of the node's key, generated at the first call in this folder. */
  seed(): Promise<Uint8Array>
  /** Returns the stored documents; their signatures are not checked here. */
  documents(): StoredDocuments
  /** Replaces the given documents; the others remain. */
  saveDocuments(changes: Partial<StoredDocuments>): Promise<void>
  /** Returns the peers saved last; none if the file is missing or damaged. */
  remembered(): readonly RememberedPeer[]
  /** Replaces the list; only the `MAX_REMEMBERED` peers seen last are kept. */
  saveRemembered(peers: readonly RememberedPeer[]): Promise<void>
  /** Whether this node has already joined with this token. */
  isTokenUsed(token: Secret): boolean
  /** Records that a token was used. Only its hash is stored. */
  saveUsedToken(token: Secret): Promise<void>
  /**
   * Returns a number for this start of the node, higher than at any earlier start even if the clock was set back.
   *
   * @param now - epoch milliseconds; the result, unless it is too low
   */
  nextBootId(now: number): Promise<number>
  /** Returns the journal of an issuer at this node. Call its `load` before any `append`. */
  journal(): Promise<IssuerJournal>
}
