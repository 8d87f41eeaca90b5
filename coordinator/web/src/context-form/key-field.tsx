import { Group, NativeSelect, PasswordInput, Text, TextInput } from '@mantine/core'
import type { KeySchema } from '@muster/contexts/sections/schema.ts'
import { type CommitMode, useTextField } from './use-text-field.ts'

interface KeyFieldProps {
  readonly schema: KeySchema
  /** The raw value, or undefined if the key is not in the text. */
  readonly value: string | undefined
  readonly problem: string | undefined
  /** Undefined removes the key. */
  readonly onChange: (value: string | undefined) => void
  /** @default blur */
  readonly commitMode?: CommitMode
}

/** Renders the appropriate input for a key's type. */
export function KeyField({ schema, value, problem, onChange, commitMode }: KeyFieldProps) {
  const shared = {
    label: schema.label ?? schema.key,
    description:
      schema.ignored === undefined ? schema.description : `${schema.description} Has no effect: ${schema.ignored}`,
    error: problem,
    withAsterisk: schema.isRequired === true,
  }
  const choices = schema.type === 'boolean' ? ['on', 'off'] : schema.choices
  if (choices !== undefined) {
    const known = value === undefined || value === '' || choices.includes(value) ? choices : [value, ...choices]
    return (
      <NativeSelect
        {...shared}
        value={value ?? ''}
        data={[
          { value: '', label: schema.default === undefined ? 'not set' : `not set (${schema.default})` },
          ...known,
        ]}
        onChange={(event) => onChange(event.currentTarget.value === '' ? undefined : event.currentTarget.value)}
      />
    )
  }
  return <TextField schema={schema} value={value ?? ''} shared={shared} onChange={onChange} commitMode={commitMode} />
}

interface TextFieldProps {
  readonly schema: KeySchema
  readonly value: string
  readonly shared: {
    readonly label: string
    readonly description: string
    readonly error: string | undefined
    readonly withAsterisk: boolean
  }
  readonly onChange: (value: string | undefined) => void
  readonly commitMode: CommitMode | undefined
}

function TextField({ schema, value, shared, onChange, commitMode }: TextFieldProps) {
  const typed = useTextField(value, (text) => onChange(text.trim() === '' ? undefined : text.trim()), commitMode)
  const field = { ...shared, ...typed, ...(schema.example === undefined ? {} : { placeholder: schema.example }) }
  if (schema.isSecret === true || schema.type === 'users') {
    return <PasswordInput {...field} visibilityToggleButtonProps={{ 'aria-label': `Show ${shared.label}` }} />
  }
  return (
    <div>
      <TextInput {...field} />
      {schema.type === 'list' && (
        <Group gap={4} mt={4}>
          <Text size="xs" c="dimmed">
            Separate multiple values with commas.
          </Text>
        </Group>
      )}
    </div>
  )
}
