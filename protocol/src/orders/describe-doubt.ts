import type { ListDoubt } from './seen-lists.ts'

/** Who has what a list is compared with. */
interface Parties {
  /** In whose words it is told: "browser" or "command line". */
  readonly client: string
  /** That goes by the list: "machine", or "agent" of a cloud. */
  readonly follower: string
}

/** Says why a list of who may use something has to be signed again, and what to look for in it. */
export function describeDoubt(doubt: ListDoubt, { client, follower }: Parties): string {
  if (doubt === 'unknown-signer') {
    return 'You have removed the browser or command line that had signed it. Sign it if these are the people whom you want to let in.'
  }
  const newer =
    doubt === 'older'
      ? `This ${client} has seen a newer list than this coordinator shows. The coordinator was restored from a backup, or it hides a change.`
      : `The ${follower} has a newer list than this coordinator, which was restored from a backup.`
  return `${newer} Somebody whom you have removed since may be on it: leave them out.`
}
