import { createMutex } from '@muster/runtime/async/mutex.ts'
import {
  causeAgainstIssue,
  decideToken,
  type IssuedToken,
  nextTokenTable,
  openTokensOf,
  type PresentedToken,
  type TokenEntry,
  type TokenTable,
  tokenTableOf,
} from './join-token.ts'
import type { PeerId } from './membership.ts'
import { refusal } from './refusals.ts'

/** Durable log of an issuer's tokens. Calls do not overlap. */
export interface IssuerJournal {
  /** Returns all lines in order. */
  readonly load: () => Promise<readonly TokenEntry[]>
  /** Resolves when the line is durable. A line whose `append` was rejected may still have been written. */
  readonly append: (entry: TokenEntry) => Promise<void>
}

/** The join tokens of an issuer. Each change is in the journal before it takes effect. */
export interface TokenRegistry {
  readonly table: () => TokenTable
  /**
   * Adds a token and voids the unused ones for its slot.
   *
   * @throws {MeshError} refused - the slot is taken in this or a later generation, or the journal cannot be written
   */
  readonly issue: (token: IssuedToken) => Promise<void>
  /** Checks a token without using it. @throws {MeshError} bad-token, refused */
  readonly check: (presented: PresentedToken, now: number) => IssuedToken
  /**
   * Uses a token, unless the same peer has already used it. Resolves when the use is durable.
   *
   * @throws {MeshError} bad-token, refused - as `check`, or the journal cannot be written
   */
  readonly use: (presented: PresentedToken, now: number) => Promise<void>
}

/** Restores the registry from its journal. @throws errors of `journal.load` */
export async function openTokenRegistry(journal: IssuerJournal): Promise<TokenRegistry> {
  let table: TokenTable = tokenTableOf(await journal.load())
  /** Tokens whose use may or may not be in the journal, reserved for the peer that used them. */
  const doubtful = new Map<string, PeerId>()
  const mutex = createMutex()

  const record = async (entry: TokenEntry) => {
    try {
      await journal.append(entry)
    } catch (cause) {
      throw refusal('try-later', 'Cannot write the join token journal', { cause })
    }
    table = nextTokenTable(table, entry)
  }
  const decide = (presented: PresentedToken, now: number) => {
    const decision = decideToken(table, presented, now)
    if (decision.decision === 'refuse') throw refusal(decision.cause, `The join token was refused: ${decision.cause}`)
    const user = doubtful.get(decision.token.hash) ?? presented.peer
    if (user !== presented.peer) throw refusal('token-used', 'Another peer has used the join token')
    return decision
  }

  return {
    table: () => table,
    issue: (token) =>
      mutex(async () => {
        const cause = causeAgainstIssue(table, token.slot)
        if (cause !== undefined) throw refusal(cause, `The slot ${token.slot.service} ${token.slot.slot} is taken`)
        for (const { hash, slot } of openTokensOf(table, token.slot)) {
          const isAmbiguous = doubtful.has(hash) && slot.generation >= token.slot.generation
          if (isAmbiguous) throw refusal('try-later', 'The last journal write for this slot has an unknown outcome')
          await record({ type: 'voided', hash })
        }
        await record({ type: 'issued', token })
      }),
    check: (presented, now) => decide(presented, now).token,
    use: (presented, now) =>
      mutex(async () => {
        const decision = decide(presented, now)
        if (decision.decision === 'repeat') return
        doubtful.set(decision.token.hash, presented.peer)
        await record(decision.entry)
        doubtful.delete(decision.token.hash)
      }),
  }
}
