import { formatPrice } from '@muster/clusters/costs/format-costs.ts'
import { formatAllowance, formatUsage } from '@muster/clusters/planning/format-catalog.ts'
import type { CloudGuest, GuestState } from '@muster/clusters/sharing/cloud-guests.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import { formatTable } from '../terminal/table.ts'

const NOTES: Readonly<Record<GuestState, string>> = {
  open: '',
  'in-file': "set in the agent's config file",
  waiting: 'not yet synced to the agent',
  ending: 'removal not yet synced to the agent',
  void: 'must be re-signed',
  former: 'access revoked, machines left',
}

/** Formats the table of a cloud's users with their limits and current usage. */
export function guestTable(terminal: Terminal, guests: readonly CloudGuest[]): string {
  const noteOf = ({ state, hasDeclined }: CloudGuest) =>
    [hasDeclined === true ? 'declined' : '', NOTES[state]].filter(Boolean).join(', ')
  const rows = guests.map((guest) => {
    const { account, allowance, use } = guest
    return [
      account,
      formatAllowance(allowance),
      use === undefined ? '' : formatUsage(use),
      use?.spent.map(formatPrice).join(' and ') ?? '',
      noteOf(guest),
    ]
  })
  const head = ['SHARED WITH', 'LIMITS', 'IN USE', 'SPENT THIS MONTH', 'NOTE']
  const hasNotes = guests.some((guest) => noteOf(guest) !== '')
  return hasNotes
    ? formatTable(terminal, head, rows)
    : formatTable(
        terminal,
        head.slice(0, -1),
        rows.map((row) => row.slice(0, -1)),
      )
}
