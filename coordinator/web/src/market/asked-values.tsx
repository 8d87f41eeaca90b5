import { Text } from '@mantine/core'
import { type Parameter, readParameters } from '@muster/contexts/parameters/declarations.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { useMemo } from 'react'
import { type Column, RowTable } from '../shell/row-table.tsx'

const COLUMNS: readonly Column<Parameter>[] = [
  { label: 'Name', isPlain: true, cell: ({ key }) => key },
  { label: 'Description', cell: ({ description, isSecret }) => description || (isSecret === true ? 'A secret' : '') },
  {
    label: 'Default',
    cell: ({ default: value }) => (value === undefined ? 'none (required)' : value || 'empty'),
  },
]

/** Values that a context asks for when it is applied. */
export function AskedValues({ text }: { readonly text: string }) {
  const { parameters } = useMemo(() => readParameters(decodeContext(text)), [text])
  if (parameters.length === 0) return <Text size="sm">This context has no parameters.</Text>
  return <RowTable label="Parameters" columns={COLUMNS} rows={parameters} keyOf={({ key }) => key} />
}
