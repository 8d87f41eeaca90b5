import { entriesOf, setEntry } from '@muster/contexts/editing/edit-entry.ts'
import { hashPassword } from '@muster/contexts/plugins/cernvm/hash-password.ts'
import { readPassword } from '@muster/contexts/plugins/cernvm/users.ts'
import { Secret } from '@muster/protocol/secret.ts'

/** List types that are edited as tables. */
export type TableType = 'users' | 'ssh-keys' | 'environment' | 'repositories'

/** A table's columns and the separator between an entry's fields. */
export interface TableForm {
  readonly columns: readonly { readonly name: string; readonly placeholder: string; readonly isPassword?: true }[]
  readonly separator: string
  /** Noun for one row, such as "account". */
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

/** Splits a value into rows and fields. Any extra fields remain in the last column. */
export function rowsOf(value: string, type: TableType): readonly (readonly string[])[] {
  const { columns, separator } = TABLES[type]
  return entriesOf(value, type).map((entry) => {
    const fields = entry.split(separator)
    const last = columns.length - 1
    return columns.map((_, index) => (index === last ? fields.slice(last).join(separator) : (fields[index] ?? '')))
  })
}

/** An edit to one table cell. */
export interface CellEdit {
  /** Row index. An index equal to the row count appends a row. */
  readonly row: number
  readonly column: number
  readonly text: string
}

/**
 * Returns the value with one cell changed, removing the row if it becomes empty. Returns undefined if the text would
 * spill into another field.
 */
export function setCell(value: string, type: TableType, { row, column, text }: CellEdit): string | undefined {
  const { columns, separator } = TABLES[type]
  const fields = rowsOf(value, type)[row] ?? columns.map(() => '')
  const isLast = column === columns.length - 1
  if (text.includes(separator) && !(isLast && columns.length === 2)) return undefined
  const changed = fields.with(column, text)
  const entry = changed.every((field) => field === '') ? undefined : changed.join(separator)
  return setEntry(value, type, { index: row, entry })
}

/** Returns the password as it is stored in the text: hashed, unless it is already a hash or a placeholder. */
export function writtenPassword(typed: string, random: Uint8Array): string {
  if (typed === '' || /^\{\{[a-z.-]+\}\}$/.test(typed) || readPassword(typed).form === 'hash') return typed
  return hashPassword(new Secret(typed), random)
}

/** Returns the placeholder text for a password cell that hides its value. */
export function describePassword(written: string): string | undefined {
  if (written === '') return undefined
  return readPassword(written).form === 'hash' ? 'set (hashed)' : 'set (plain text)'
}
