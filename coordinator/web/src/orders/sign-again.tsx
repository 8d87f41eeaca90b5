import { Alert, Button, Checkbox, Group, Stack, Text } from '@mantine/core'
import { formatStaleList } from '@muster/protocol/orders/describe-doubt.ts'
import type { StaleReason } from '@muster/protocol/orders/seen-lists.ts'
import { IconKey } from '@tabler/icons-react'
import { useState } from 'react'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface SignAgainProps {
  /** Begins the heading. */
  readonly what: string
  readonly doubt: StaleReason
  /** That goes by the list, such as "machine". */
  readonly follower: string
  /** Who stands on it. */
  readonly names: readonly string[]
  readonly isPending: boolean
  readonly error: Error | null
  /** Signs for these names, and nobody else. */
  readonly onSign: (names: readonly string[]) => void
}

/** A list of who may use something that counts no longer: its owner says who of those on it is still meant, and signs. */
export function SignAgain({ what, doubt, follower, names, isPending, error, onSign }: SignAgainProps) {
  const [left, setLeft] = useState<readonly string[]>([])
  const kept = names.filter((name) => !left.includes(name))
  const toggle = (name: string) => setLeft(left.includes(name) ? left.filter((one) => one !== name) : [...left, name])
  return (
    <Alert color="yellow" variant="light" icon={<IconKey />} title={`${what} must be signed again`}>
      <Stack gap="xs">
        {error !== null && <ProblemAlert error={error} />}
        <Text size="sm">{formatStaleList(doubt, { client: 'browser', follower })}</Text>
        {names.length === 0 && <Text size="sm">The list is empty.</Text>}
        {names.map((name) => (
          <Checkbox
            key={name}
            label={name}
            checked={kept.includes(name)}
            onChange={() => toggle(name)}
            className="breakable"
          />
        ))}
        <Group justify="flex-end">
          <Button size="xs" loading={isPending} onClick={() => onSign(kept)}>
            {kept.length === 0 ? 'Sign empty list' : 'Sign list'}
          </Button>
        </Group>
      </Stack>
    </Alert>
  )
}
