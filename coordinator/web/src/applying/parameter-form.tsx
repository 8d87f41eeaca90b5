import { Accordion, Alert, Button, Paper, Stack, Text, Title } from '@mantine/core'
import { type Parameter, readParameters } from '@muster/contexts/parameters/declarations.ts'
import { valueProblem } from '@muster/contexts/parameters/value-problem.ts'
import { findUnusableValues } from '@muster/contexts/plan/unusable-values.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { ParameterRecord } from '@muster/protocol/wire/contexts/parameters.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { useEffect, useMemo, useRef, useState } from 'react'
import { EntryTable, hasTable } from '../context-form/entry-table.tsx'
import { KeyField } from '../context-form/key-field.tsx'
import { SAMPLE_FACTS } from '../plan/sample-facts.ts'
import { WireDiagnostics } from '../plan/wire-diagnostics.tsx'
import { ActionBar } from '../shell/action-bar.tsx'
import type { ApplyState } from './apply-state.ts'
import { StepTitle } from './step-title.tsx'

interface ParameterFormProps {
  readonly state: Extract<ApplyState, { step: 'parameters' | 'planning' }>
  readonly onFilledIn: (values: ParameterRecord) => void
  readonly onBack: () => void
}

/** A parameter value that would cause part of the context to be skipped. */
interface UnusableValue {
  readonly name: string
  readonly value: string
  readonly reason: string
}

/**
 * Form for a context's parameters. Values already stored on the machine appear in a separate section and can be
 * changed.
 */
export function ParameterForm({ state, onFilledIn, onBack }: ParameterFormProps) {
  const { choice, states } = state
  const refusal = state.step === 'parameters' ? state.refusal : undefined
  const [values, setValues] = useState<ParameterRecord>(choice.parameters ?? choice.suggested ?? {})
  const [tries, setTries] = useState(0)
  const isTried = tries > 0
  const [unusable, setUnusable] = useState<readonly UnusableValue[]>([])
  const form = useRef<HTMLDivElement>(null)
  // Focus the first invalid field, which may be far above the button.
  useEffect(() => {
    if (tries > 0) form.current?.querySelector<HTMLElement>('[aria-invalid="true"]')?.focus()
  }, [tries])
  const document = useMemo(() => decodeContext(choice.text), [choice.text])
  const parameters = useMemo(() => readParameters(document).parameters, [document])
  const stateOf = ({ key }: Parameter) => states.find(({ name }) => name === key)
  const hasValue = (one: Parameter) => one.isRequired !== true || ['kept', 'given'].includes(stateOf(one)?.source ?? '')
  const problemOf = (one: Parameter) => {
    const value = values[one.key] ?? ''
    if (value === '' && !hasValue(one)) return 'A value is required.'
    const found = unusable.find((tried) => tried.name === one.key && tried.value === value)
    return valueProblem(one, value)?.message ?? found?.reason
  }
  const submit = () => {
    setTries(tries + 1)
    if (parameters.some((one) => problemOf(one) !== undefined)) return
    const reasons = findUnusableValues(document, SAMPLE_FACTS, new Map(Object.entries(values)))
    setUnusable(
      Array.from(reasons, ([name, { message, hint = '' }]) => {
        return { name, value: values[name] ?? '', reason: `${message}. ${hint}`.trim() }
      }),
    )
    if (reasons.size === 0) onFilledIn(values)
  }
  const isKnown = (one: Parameter) => stateOf(one)?.source === 'kept' && values[one.key] === undefined
  const prompted = parameters.filter((one) => !isKnown(one))
  const known = parameters.filter(isKnown)
  const fieldsOf = (some: readonly Parameter[]) => (
    <ParameterFields
      parameters={some}
      problemOf={(one) => (isTried || values[one.key] !== undefined ? problemOf(one) : undefined)}
      valueFor={(one) => values[one.key] ?? stateOf(one)?.value ?? one.default}
      isKept={(one) => stateOf(one)?.source === 'kept'}
      onChange={({ key, isRequired }, value) => {
        const { [key]: _, ...others } = values
        setValues(value === undefined && isRequired === true ? others : { ...others, [key]: value ?? '' })
      }}
    />
  )
  return (
    <Paper withBorder p={{ base: 'md', sm: 'xl' }} component="section" aria-label="Context parameters">
      <Stack ref={form}>
        <Stack gap={4}>
          <StepTitle>Set parameters for {choice.name}</StepTitle>
          <Text size="sm" c="dimmed">
            Values are sent only to the machine, which stores them for later versions. The coordinator cannot read them.
          </Text>
        </Stack>
        {refusal !== undefined && (
          <Alert color="red" variant="light" icon={<IconAlertTriangle />} title={refusal.message} role="alert">
            <WireDiagnostics diagnostics={refusal.diagnostics.filter(({ code }) => code === 'parameter-refused')} />
          </Alert>
        )}
        {fieldsOf(prompted)}
        {known.length > 0 && (
          <Accordion variant="contained" defaultValue={prompted.length === 0 ? 'known' : null}>
            <Accordion.Item value="known">
              <Accordion.Control>Values stored on the machine</Accordion.Control>
              <Accordion.Panel>{fieldsOf(known)}</Accordion.Panel>
            </Accordion.Item>
          </Accordion>
        )}
        <ActionBar>
          <Button variant="default" onClick={onBack}>
            Choose another context
          </Button>
          <Button loading={state.step === 'planning'} onClick={submit}>
            Preview changes
          </Button>
        </ActionBar>
      </Stack>
    </Paper>
  )
}

interface FieldsProps {
  readonly parameters: readonly Parameter[]
  readonly problemOf: (parameter: Parameter) => string | undefined
  readonly valueFor: (parameter: Parameter) => string | undefined
  readonly isKept: (parameter: Parameter) => boolean
  readonly onChange: (parameter: Parameter, value: string | undefined) => void
}

/** Renders the fields under their group headings. */
export function ParameterFields({ parameters, problemOf, valueFor, isKept, onChange }: FieldsProps) {
  const groups = Map.groupBy(parameters, ({ group }) => group ?? '')
  return Array.from(groups, ([group, members]) => (
    <Stack key={group}>
      {group !== '' && (
        <Title order={3} size="h5">
          {group}
        </Title>
      )}
      {members.map((one) => {
        const shared = { problem: problemOf(one), onChange: (value: string | undefined) => onChange(one, value) }
        // Stored secrets are never shown, so a table would misleadingly look empty.
        const isHidden = isKept(one) && one.isSecret === true
        return hasTable(one.type) && !isHidden ? (
          <EntryTable key={one.key} schema={one} type={one.type} value={valueFor(one) ?? ''} {...shared} />
        ) : (
          <KeyField
            key={one.key}
            schema={isHidden ? { ...one, example: 'unchanged' } : one}
            value={valueFor(one)}
            commitMode="change"
            {...shared}
          />
        )
      })}
    </Stack>
  ))
}
