import { Alert, Button, Checkbox, Group, Stack, Text } from '@mantine/core'
import { formatStaleList } from '@muster/protocol/orders/format-stale-list.ts'
import type { StaleReason } from '@muster/protocol/orders/seen-lists.ts'
import { IconKey } from '@tabler/icons-react'
import { useState } from 'react'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface SignAgainProps {
  /** Name of the list, used at the start of the heading. */
  readonly what: string
  readonly staleReason: StaleReason
  /** Names currently on the list. */
  readonly names: readonly string[]
  readonly isPending: boolean
  readonly error: Error | null
  /** Signs a list that contains exactly these names. */
  readonly onSign: (names: readonly string[]) => void
}

/** Lets the owner review an access list that is no longer valid, choose who stays on it, and sign it again. */
export function SignAgain({ what, staleReason, names, isPending, error, onSign }: SignAgainProps) {
  const [left, setLeft] = useState<readonly string[]>([])
  const kept = names.filter((name) => !left.includes(name))
  const toggle = (name: string) => setLeft(left.includes(name) ? left.filter((one) => one !== name) : [...left, name])
  return (
    <Alert color="yellow" variant="light" icon={<IconKey />} title={`${what} must be signed again`}>
      <Stack gap="xs">
        {error !== null && <ProblemAlert error={error} />}
        <Text size="sm">{formatStaleList(staleReason, 'browser')}</Text>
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
