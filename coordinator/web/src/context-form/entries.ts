import { entriesOf, setEntry } from '@muster/contexts/editing/edit-entry.ts'
import { hashPassword } from '@muster/contexts/plugins/cernvm/hash-password.ts'
import { readPassword } from '@muster/contexts/plugins/cernvm/users.ts'
import { Secret } from '@muster/protocol/secret.ts'

/** Lists that are shown as tables. */
export type TableType = 'users' | 'ssh-keys' | 'environment' | 'repositories'

/** Columns of a table, and what stands between them in an entry. */
export interface TableForm {
  readonly columns: readonly { readonly name: string; readonly placeholder: string; readonly isPassword?: true }[]
  readonly separator: string
  /** What one row is. */
  readonly what: string
}

export const TABLES: Readonly<Record<TableType, TableForm>> = {
  users: {
    columns: [
      { name: 'Name', placeholder: 'alice' },
      { name: 'Group', placeholder: 'same as name' },
      { name: 'Password', placeholder: 'none', isPassword: true },
    ],
    separator: ':',
    what: 'account',
  },
  'ssh-keys': {
    columns: [
      { name: 'Account', placeholder: 'alice' },
      { name: 'Public key', placeholder: 'ssh-ed25519 AAAA... alice@laptop' },
    ],
    separator: ':',
    what: 'key',
  },
  environment: {
    columns: [
      { name: 'Variable', placeholder: 'EDITOR' },
      { name: 'Value', placeholder: 'vim' },
    ],
    separator: '=',
    what: 'variable',
  },
  repositories: {
    columns: [
      { name: 'Repository', placeholder: 'repo.example.org' },
      { name: 'Server', placeholder: 'stratum1.example.org' },
      { name: 'Public key (base64)', placeholder: 'LS0tLS1CRUdJTi...' },
    ],
    separator: '|',
    what: 'repository',
  },
}

/** Fields of each entry; one with too many keeps the rest in the last. */
export function rowsOf(value: string, type: TableType): readonly (readonly string[])[] {
  const { columns, separator } = TABLES[type]
  return entriesOf(value, type).map((entry) => {
    const fields = entry.split(separator)
    const last = columns.length - 1
    return columns.map((_, index) => (index === last ? fields.slice(last).join(separator) : (fields[index] ?? '')))
  })
}

/** A cell of a table, and the text for it. */
export interface CellWish {
  /** The number of rows stands for a new one. */
  readonly row: number
  readonly column: number
  readonly text: string
}

/** The value with one cell changed; a row that becomes empty goes. Undefined when the text would be more than a field. */
export function setCell(value: string, type: TableType, { row, column, text }: CellWish): string | undefined {
  const { columns, separator } = TABLES[type]
  const fields = rowsOf(value, type)[row] ?? columns.map(() => '')
  const isLast = column === columns.length - 1
  if (text.includes(separator) && !(isLast && columns.length === 2)) return undefined
  const changed = fields.with(column, text)
  const entry = changed.every((field) => field === '') ? undefined : changed.join(separator)
  return setEntry(value, type, { index: row, entry })
}

/** A password as it is written into the text: hashed, unless it is a hash already or filled in later. */
export function writtenPassword(typed: string, random: Uint8Array): string {
  if (typed === '' || /^\{\{[a-z.-]+\}\}$/.test(typed) || readPassword(typed).form === 'hash') return typed
  return hashPassword(new Secret(typed), random)
}

/** What a password cell says about a password that it does not show. */
export function passwordWords(written: string): string | undefined {
  if (written === '') return undefined
  return readPassword(written).form === 'hash' ? 'set (hashed)' : 'set (plain text)'
}
