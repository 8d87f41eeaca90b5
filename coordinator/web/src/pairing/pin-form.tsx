import { Button, Group, Paper, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { retryAfterSeconds } from '../api/explain-error.ts'
import { Form } from '../shell/form.tsx'
import { HelpLink } from '../shell/help-link.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useCountdown } from '../shell/time/use-countdown.ts'
import { formatPinInput, invalidLetters, isCompletePin, PIN_FIELD_PROPS } from './pin-input.ts'

interface PinFormProps {
  readonly initialPin: string
  readonly isPending: boolean
  readonly error: unknown
  readonly onSubmit: (pin: string) => void
}

/** Form for the PIN on the machine's console. Input is normalized. A link can prefill the PIN but never submit it. */
export function PinForm({ initialPin, isPending, error, onSubmit }: PinFormProps) {
  const [pin, setPin] = useState(initialPin)
  const [invalid, setInvalid] = useState<readonly string[]>([])
  // Hide the previous error on the next keystroke, unless a retry delay is still running.
  const [typedAfter, setTypedAfter] = useState<unknown>()
  const pause = useCountdown(retryAfterSeconds(error), error)
  const isTyping = pause === 0 && typedAfter === error
  const type = (typed: string) => {
    setTypedAfter(error)
    setPin(formatPinInput(typed))
    setInvalid(invalidLetters(typed))
  }
  const submit = () => {
    if (isCompletePin(pin) && pause === 0) onSubmit(pin)
  }
  return (
    <Paper withBorder p={{ base: 'md', sm: 'xl' }}>
      <Form onSubmit={submit}>
        {error !== undefined && !isTyping && <ProblemAlert error={error} />}
        <TextInput
          {...PIN_FIELD_PROPS}
          label="PIN"
          description="The eight letters on the machine’s console. Not case-sensitive, and the dash is optional."
          value={pin}
          onChange={(event) => type(event.currentTarget.value)}
          autoFocus
        />
        {invalid.length > 0 && (
          <Text size="sm" c="dimmed" role="status">
            {describeInvalid(invalid)}
          </Text>
        )}
        <Group justify="space-between">
          <Text size="sm" c="dimmed">
            No PIN on the console? <HelpLink document="guides/machines/pairing" about="pairing" />
          </Text>
          <Button type="submit" size="md" loading={isPending} disabled={!isCompletePin(pin) || pause > 0}>
            Find machine
          </Button>
        </Group>
      </Form>
    </Paper>
  )
}

/** Explains why typed characters were dropped. */
function describeInvalid(characters: readonly string[]): string {
  const quoted = characters.map((character) => `“${character}”`).join(', ')
  return `PINs never contain ${quoted}, so ${characters.length === 1 ? 'it was' : 'they were'} removed.`
}
