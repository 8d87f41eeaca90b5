import type { CloudGuest, GuestState } from '@muster/clusters/planning/cloud-guests.ts'
import { describeAllowance, describePrice, describeRoom } from '@muster/clusters/planning/offer-words.ts'
import { formatTable } from './table.ts'
import type { Terminal } from './terminal.ts'

const NOTES: Readonly<Record<GuestState, string>> = {
  open: '',
  'in-file': 'in the file of the agent',
  waiting: 'its agent has not heard yet',
  ending: 'ends when its agent hears',
  void: 'has to be signed again',
}

/** Who may use a cloud, how much, and what they use now. */
export function guestTable(terminal: Terminal, guests: readonly CloudGuest[]): string {
  const noteOf = ({ state, hasDeclined }: CloudGuest) =>
    [hasDeclined === true ? 'has declined' : '', NOTES[state]].filter(Boolean).join(', ')
  const rows = guests.map((guest) => {
    const { account, allowance, use } = guest
    return [
      account,
      describeAllowance(allowance),
      use === undefined ? '' : describeRoom({ instances: use.machines, cpus: use.cpus, memoryMiB: use.memoryMiB }),
      use?.spent.map(describePrice).join(' and ') ?? '',
      noteOf(guest),
    ]
  })
  const head = ['OPEN TO', 'ALLOWED', 'USED NOW', 'SPENT THIS MONTH', 'NOTE']
  const hasNotes = guests.some((guest) => noteOf(guest) !== '')
  return hasNotes
    ? formatTable(terminal, head, rows)
    : formatTable(
        terminal,
        head.slice(0, -1),
        rows.map((row) => row.slice(0, -1)),
      )
}
