import { Alert, Button, Group, Paper, Stack, Text, TextInput } from '@mantine/core'
import type { NotificationChannel } from '@muster/protocol/wire/accounts/notifications.ts'
import { IconAlertTriangle, IconCheck, IconClock, IconQuestionMark } from '@tabler/icons-react'
import { type FormEvent, useState } from 'react'
import { api } from '../api/api.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { StateBadge, type StatusStyle } from '../shell/state-badge.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { describeTime } from '../shell/time/format-time.ts'
import { KINDS } from './channel-kinds.ts'
import { useChannelChange } from './channel-queries.ts'

const STATES: Readonly<Record<NotificationChannel['state'], StatusStyle>> = {
  unconfirmed: { label: 'Not confirmed', color: 'yellow', icon: IconClock },
  untested: { label: 'Not tested', color: 'gray', icon: IconQuestionMark },
  working: { label: 'Working', color: 'green', icon: IconCheck },
  failing: { label: 'Failing', color: 'red', icon: IconAlertTriangle },
}

/** One channel with the outcome of its last delivery, and its actions. */
export function ChannelCard({ channel }: { readonly channel: NotificationChannel }) {
  const { id, kind, label, state, createdAt, lastAttempt, nextAttemptAt, droppedAt } = channel
  const test = useChannelChange(() => api.notifications.test(id))
  const remove = useChannelChange(() => api.notifications.remove(id))
  const error = remove.error ?? test.error
  const sent =
    test.data?.state === 'working' && test.data.lastAttempt?.at === lastAttempt?.at ? 'test sent' : 'last message sent'
  return (
    <Paper component="li" withBorder p="sm">
      <Stack gap="xs">
        <Group justify="space-between" align="flex-start">
          <Stack gap={4} flex="1 1 240px">
            <Group gap="xs">
              <Text fw={600} className="breakable">
                {label}
              </Text>
              <StateBadge appearance={STATES[state]} />
            </Group>
            <Text size="xs" c="dimmed" component="div">
              {KINDS[kind].name}, added <AgeText at={createdAt} />
              {lastAttempt && (
                <>
                  , {lastAttempt.error === undefined ? sent : 'last attempt'} <AgeText at={lastAttempt.at} />
                </>
              )}
            </Text>
          </Stack>
          <Group gap="xs">
            <Button size="xs" variant="default" loading={test.isPending} onClick={() => test.mutate()}>
              {state === 'unconfirmed' ? 'Send a new code' : 'Send a test'}
            </Button>
            <Button
              size="xs"
              variant="light"
              color="red"
              aria-label={`Remove ${label}`}
              loading={remove.isPending}
              onClick={() => remove.mutate()}
            >
              Remove
            </Button>
          </Group>
        </Group>
        {error !== null && <ProblemAlert error={error} />}
        {lastAttempt?.error !== undefined && (
          <Alert color="red" variant="light" p="xs">
            {lastAttempt.error} {nextAttemptAt && `Next attempt: ${describeTime(nextAttemptAt)}.`}
          </Alert>
        )}
        {droppedAt !== undefined && (
          <Alert color="yellow" variant="light" p="xs">
            An undeliverable message was dropped <AgeText at={droppedAt} />. After a successful test, current problems
            are sent again.
          </Alert>
        )}
        {state === 'unconfirmed' && <CodeForm id={id} />}
      </Stack>
    </Paper>
  )
}

function CodeForm({ id }: { readonly id: string }) {
  const [code, setCode] = useState('')
  const confirm = useChannelChange(() => api.notifications.confirm(id, { code }))
  const submit = (event: FormEvent) => {
    event.preventDefault()
    confirm.mutate()
  }
  return (
    <Stack component="form" gap="xs" onSubmit={submit}>
      {confirm.error !== null && <ProblemAlert error={confirm.error} />}
      <Group align="flex-end" gap="xs">
        <TextInput
          label="Confirmation code"
          description="The 8 digits from the email"
          inputMode="numeric"
          autoComplete="one-time-code"
          maxLength={40}
          value={code}
          onChange={(event) => setCode(event.currentTarget.value)}
        />
        <Button type="submit" loading={confirm.isPending} disabled={code.trim() === ''}>
          Confirm address
        </Button>
      </Group>
    </Stack>
  )
}
