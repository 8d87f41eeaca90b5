import { ActionIcon, Input, PasswordInput, Table, TextInput } from '@mantine/core'
import { setEntry } from '@muster/contexts/editing/edit-entry.ts'
import type { KeySchema } from '@muster/contexts/sections/schema.ts'
import { IconTrash } from '@tabler/icons-react'
import { useState } from 'react'
import { browserRandom } from '../api/browser-random.ts'
import { describePassword, rowsOf, setCell, TABLES, type TableType, writtenPassword } from './entries.ts'
import { useTextField } from './use-text-field.ts'

interface EntryTableProps {
  readonly schema: KeySchema
  readonly type: TableType
  /** The option's value. */
  readonly value: string
  readonly problem: string | undefined
  readonly onChange: (value: string | undefined) => void
}

const INVALID_VALUE = 'A field cannot contain commas or the field separator.'

/** Whether entries of this type are shown as a table. */
export function hasTable(type: KeySchema['type']): type is TableType {
  return type in TABLES
}

/**
 * Edits a list as a table, with an empty last row for adding an entry. Unedited entries keep their original formatting.
 */
export function EntryTable({ schema, type, value, problem, onChange }: EntryTableProps) {
  const [isInvalid, setInvalid] = useState(false)
  const { columns, what } = TABLES[type]
  const rows = rowsOf(value, type)
  const label = schema.label ?? schema.key
  const change = (edited: string | undefined) => {
    setInvalid(edited === undefined)
    if (edited !== undefined && edited !== value) onChange(edited === '' ? undefined : edited)
  }
  return (
    <Input.Wrapper
      label={label}
      description={schema.description}
      error={isInvalid ? INVALID_VALUE : problem}
      labelElement="div"
    >
      <Table.ScrollContainer minWidth={420}>
        <Table layout="fixed" aria-label={label} verticalSpacing={4} horizontalSpacing={4} withRowBorders={false}>
          <Table.Thead>
            <Table.Tr>
              {columns.map(({ name }) => (
                <Table.Th key={name}>{name}</Table.Th>
              ))}
              <Table.Th w={36} aria-label="Remove" />
            </Table.Tr>
          </Table.Thead>
          <Table.Tbody>
            {[...rows, undefined].map((fields, row) => (
              // biome-ignore lint/suspicious/noArrayIndexKey: rows are identified by their position
              <Table.Tr key={row}>
                {columns.map((column, index) => (
                  <Table.Td key={column.name}>
                    <Cell
                      label={`${column.name} of ${fields?.[0] || `a new ${what}`}`}
                      placeholder={column.placeholder}
                      isPassword={column.isPassword === true}
                      value={fields?.[index] ?? ''}
                      onTyped={(text) => change(setCell(value, type, { row, column: index, text }))}
                    />
                  </Table.Td>
                ))}
                <Table.Td>
                  {fields !== undefined && (
                    <ActionIcon
                      variant="subtle"
                      color="gray"
                      aria-label={`Remove ${fields[0]}`}
                      onClick={() => change(setEntry(value, type, { index: row, entry: undefined }))}
                    >
                      <IconTrash size={16} />
                    </ActionIcon>
                  )}
                </Table.Td>
              </Table.Tr>
            ))}
          </Table.Tbody>
        </Table>
      </Table.ScrollContainer>
    </Input.Wrapper>
  )
}

interface CellProps {
  readonly label: string
  readonly placeholder: string
  readonly isPassword: boolean
  readonly value: string
  readonly onTyped: (text: string) => void
}

/** One table cell. Passwords are hashed on entry and never shown again. */
function Cell({ label, placeholder, isPassword, value, onTyped }: CellProps) {
  const commit = (text: string) => onTyped(isPassword ? writtenPassword(text, browserRandom.bytes(16)) : text.trim())
  const typed = useTextField(isPassword ? '' : value, commit, isPassword ? 'blur-and-clear' : 'blur')
  if (!isPassword) return <TextInput aria-label={label} placeholder={placeholder} {...typed} />
  return (
    <PasswordInput
      aria-label={label}
      placeholder={describePassword(value) ?? placeholder}
      visibilityToggleButtonProps={{ 'aria-label': `Show ${label}` }}
      {...typed}
    />
  )
}
