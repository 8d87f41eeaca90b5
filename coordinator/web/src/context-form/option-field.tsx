import { optionOf, setOption } from '@muster/contexts/editing/edit-option.ts'
import { selectPlugin } from '@muster/contexts/editing/select-plugin.ts'
import type { AnyContextPlugin } from '@muster/contexts/plugins/plugin.ts'
import type { KeySchema } from '@muster/contexts/sections/schema.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostic.ts'
import type { Option } from '@muster/contexts/userdata/ini.ts'
import { useMemo, useState } from 'react'
import { EntryTable, hasTable } from './entry-table.tsx'
import { KeyField } from './key-field.tsx'

interface OptionFieldProps {
  readonly text: string
  readonly plugin: AnyContextPlugin
  readonly schema: KeySchema
  readonly diagnostics: readonly Diagnostic[]
  readonly onChange: (text: string) => void
}

/** Why the text was not changed. */
export const UNFIT = 'This value cannot contain line breaks or a ";" after a space. Remove them, or use the text view.'

/** Field for one key of a section, which reads and writes the text. */
export function OptionField({ text, plugin, schema, diagnostics, onChange }: OptionFieldProps) {
  const [isUnfit, setUnfit] = useState(false)
  const place = { section: plugin.section, key: schema }
  const option = useMemo(
    () => optionOf(decodeContext(text), { section: plugin.section, key: schema }),
    [text, plugin, schema],
  )
  const change = (value: string | undefined) => {
    const selected = value === undefined ? text : selectPlugin(text, plugin.name)
    const edited = selected === undefined ? undefined : setOption(selected, place, value)
    setUnfit(edited === undefined)
    if (edited !== undefined) onChange(edited)
  }
  const problem = isUnfit ? UNFIT : option && problemAt(option, diagnostics)
  if (hasTable(schema.type)) {
    return (
      <EntryTable schema={schema} type={schema.type} value={option?.value ?? ''} problem={problem} onChange={change} />
    )
  }
  return <KeyField schema={schema} value={option?.value} problem={problem} onChange={change} />
}

function problemAt({ keySpan, valueSpan }: Option, diagnostics: readonly Diagnostic[]): string | undefined {
  const found = diagnostics.filter(
    ({ severity, span }) =>
      severity !== 'info' && span.start.offset >= keySpan.start.offset && span.start.offset <= valueSpan.end.offset,
  )
  return found.length === 0 ? undefined : found.map(({ message }) => message).join(' ')
}
