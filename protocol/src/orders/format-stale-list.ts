import type { StaleReason } from './seen-lists.ts'

/** Nouns to use in the message. */
interface Parties {
  /** The kind of client that shows the message: "browser" or "command line". */
  readonly client: string
  /** What enforces the list: "machine", or "agent" for a cloud. */
  readonly follower: string
}

/** Explains why an access list must be signed again, and what to check first. */
export function formatStaleList(staleReason: StaleReason, { client, follower }: Parties): string {
  if (staleReason === 'unknown-signer') {
    return 'You removed the browser or CLI that signed this list. Sign it again if these people should have access.'
  }
  const newer =
    staleReason === 'older'
      ? `This ${client} has seen a newer list than the coordinator has. The coordinator was restored from a backup or is hiding a change.`
      : `The ${follower} has a newer list than the coordinator, which was restored from a backup.`
  return `${newer} The list may include people you have since removed: leave them out.`
}
