import { NumberInput, Paper, Stack, Text, Title } from '@mantine/core'
import type { DefinitionForm } from '@muster/clusters/definition/definition-form.ts'
import type { FilePath } from '@muster/clusters/definition/edit-definition.ts'
import type { ReactNode } from 'react'

/** What every part of the form reads from and writes to. */
export interface EditableForm extends DefinitionForm {
  /** Undefined removes the setting. */
  readonly set: (path: FilePath, value: unknown) => void
}

interface FormSectionProps {
  readonly title: string
  readonly lead: string
  readonly children: ReactNode
}

/** A titled card of the form. */
export function FormSection({ title, lead, children }: FormSectionProps) {
  return (
    <Paper component="section" withBorder p="md" aria-label={title}>
      <Title order={2}>{title}</Title>
      <Text size="sm" c="dimmed" mb="sm">
        {lead}
      </Text>
      <Stack gap="sm">{children}</Stack>
    </Paper>
  )
}

interface NumberFieldProps {
  readonly label: string
  /** What an empty field means. */
  readonly placeholder: string
  readonly initial: number | undefined
  readonly error: string | undefined
  readonly hasDecimals?: boolean
  readonly onChange: (value: number | undefined) => void
}

/** A number that may be empty. The field keeps its own text, so that "1.0" can be typed on the way to "1.05". */
export function NumberField({ initial, hasDecimals = false, onChange, ...input }: NumberFieldProps) {
  return (
    <NumberInput
      {...input}
      defaultValue={initial ?? ''}
      allowDecimal={hasDecimals}
      allowNegative={false}
      hideControls
      maxLength={12}
      onValueChange={({ floatValue }) => onChange(floatValue)}
    />
  )
}
