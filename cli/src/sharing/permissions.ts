import type { SharesApi } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { includesRight, type Right, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ContextFormat } from '@muster/protocol/wire/contexts/contexts.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { formatTable } from '../terminal/table.ts'

/** Permission labels, phrased to complete "they can …". */
export const RIGHT_LABELS: Readonly<Record<Right, string>> = {
  read: 'view it',
  use: 'use it',
  edit: 'edit it',
}

/** A resource that can be shared. */
export interface Shareable {
  readonly id: string
  readonly name: string
  readonly owner?: string
  /** Set for contexts. Recipients of a sealed context also need its passphrase. */
  readonly latest?: { readonly format: ContextFormat }
  readonly right?: Right
  /** Set for a cluster that the account co-administers. */
  readonly isAdministered?: true
}

/** @throws {CliError} not-allowed */
export function requireRight(resource: Omit<Shareable, 'id'>, right: Right): void {
  if (includesRight(resource.right, right)) return
  throw new CliError(
    'not-allowed',
    `You do not have permission to ${RIGHT_LABELS[right].replace(/ it$/, '')} ${referenceOf(resource)}`,
    {
      hint: `Ask ${resource.owner ?? 'its owner'} for access, or create your own copy of the context or cluster.`,
    },
  )
}

/** A right that the owner has signed for a user's keys. */
export interface SignedShare {
  readonly with: string
  readonly right: string
  readonly fingerprint: string
}

/** Prints who has access to a resource. */
export async function printShares(
  deps: CliDeps,
  api: SharesApi,
  resource: Shareable,
  signed: readonly SignedShare[] = [],
): Promise<void> {
  const shares = await api.list(resource.id, { signal: deps.signal })
  const rows = [
    ...signed.map((share) => [share.with, `${share.right} it (keys ${share.fingerprint})`, '']),
    ...shares.map((share) => [share.with, RIGHT_LABELS[share.right], timeAgo(deps, share.sharedAt)]),
  ]
  const none = `${printable(resource.name)} is not shared with anyone.`
  deps.terminal.print(rows.length === 0 ? none : formatTable(deps.terminal, ['SHARED WITH', 'CAN', 'SINCE'], rows))
  deps.terminal.printJson({ shares: [...signed, ...shares] })
}
