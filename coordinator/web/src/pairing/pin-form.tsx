import { Button, Group, Paper, Stack, Text, TextInput } from '@mantine/core'
import { type FormEvent, useState } from 'react'
import { pauseSeconds } from '../api/explain-error.ts'
import { HelpLink } from '../shell/help-link.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useCountdown } from '../shell/use-countdown.ts'
import { PIN_FIELD_PROPS } from './pin-field-props.ts'
import { foreignLetters, formatPinInput, isWholePin } from './pin-input.ts'

interface PinFormProps {
  readonly initialPin: string
  readonly isPending: boolean
  readonly error: unknown
  readonly onSubmit: (pin: string) => void
}

/** Field for the PIN on the machine's screen. Forgiving in what it takes; a link may fill it in, never submit it. */
export function PinForm({ initialPin, isPending, error, onSubmit }: PinFormProps) {
  const [pin, setPin] = useState(initialPin)
  const [foreign, setForeign] = useState<readonly string[]>([])
  // A complaint about the last PIN is gone at the first key of the next, unless one has to wait.
  const [typedAfter, setTypedAfter] = useState<unknown>()
  const pause = useCountdown(pauseSeconds(error), error)
  const isTyping = pause === 0 && typedAfter === error
  const type = (typed: string) => {
    setTypedAfter(error)
    setPin(formatPinInput(typed))
    setForeign(foreignLetters(typed))
  }
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (isWholePin(pin) && pause === 0) onSubmit(pin)
  }
  return (
    <Paper withBorder p={{ base: 'md', sm: 'xl' }}>
      <form onSubmit={submit}>
        <Stack>
          {error !== undefined && !isTyping && <ProblemAlert error={error} />}
          <TextInput
            {...PIN_FIELD_PROPS}
            label="PIN"
            description="The eight letters on the machine’s console. Not case-sensitive, and the dash is optional."
            value={pin}
            onChange={(event) => type(event.currentTarget.value)}
            autoFocus
          />
          {foreign.length > 0 && (
            <Text size="sm" c="dimmed" role="status">
              {describeForeign(foreign)}
            </Text>
          )}
          <Group justify="space-between">
            <Text size="sm" c="dimmed">
              No PIN on the console? <HelpLink document="guides/pairing" about="pairing" />
            </Text>
            <Button type="submit" size="md" loading={isPending} disabled={!isWholePin(pin) || pause > 0}>
              Find machine
            </Button>
          </Group>
        </Stack>
      </form>
    </Paper>
  )
}

/** Says why a character did not appear. */
function describeForeign(characters: readonly string[]): string {
  const quoted = characters.map((character) => `“${character}”`).join(', ')
  return `PINs never contain ${quoted}, so ${characters.length === 1 ? 'it was' : 'they were'} removed.`
}
