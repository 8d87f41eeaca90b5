import { Anchor, Button, Code, Group, Stack, Text } from '@mantine/core'
import { requestPin } from '@muster/protocol/orders/request-pin.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { IconKeyboard } from '@tabler/icons-react'
import { useMutation } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useEffect, useRef } from 'react'
import { api } from '../api/api.ts'
import { browserClock } from '../api/browser-clock.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** How a PIN comes on the console of a machine that does not obey this browser: by a click, or by its administrator. */
export function ShowPin({ machine }: { readonly machine: Machine }) {
  const canAsk = machine.isOnline && machine.status.pinRequests?.isAccepted === true
  return canAsk ? <AskForPin machine={machine} /> : <RunCommand machine={machine} />
}

function AskForPin({ machine }: { readonly machine: Machine }) {
  const leaving = useRef(new AbortController())
  useEffect(() => {
    leaving.current = new AbortController()
    return () => leaving.current.abort()
  }, [])
  const ask = useMutation({
    mutationFn: () => requestPin(api, machine.id, { clock: browserClock, signal: leaving.current.signal }),
  })
  if (ask.isSuccess) {
    return (
      <Group gap="sm" role="status">
        <Text size="sm">The console of the machine shows a PIN now.</Text>
        <Button size="xs" renderRoot={(props) => <Link to="/pair" {...props} />}>
          Type the PIN
        </Button>
      </Group>
    )
  }
  return (
    <Stack gap="xs" align="flex-start">
      <Text size="sm">To add this browser to this machine alone, type a PIN that its console shows.</Text>
      {ask.error !== null && <ProblemAlert error={ask.error} />}
      <Button
        size="xs"
        variant="default"
        leftSection={<IconKeyboard size={16} />}
        loading={ask.isPending}
        onClick={() => ask.mutate()}
      >
        Show a PIN on the machine
      </Button>
    </Stack>
  )
}

function RunCommand({ machine }: { readonly machine: Machine }) {
  return (
    <Text size="sm">
      {reasonFor(machine)} Run <Code>muster-agent pair --add</Code> there as root, and type the PIN that its console
      shows on{' '}
      <Anchor size="sm" renderRoot={(props) => <Link to="/pair" {...props} />}>
        Pair a machine
      </Anchor>
      . You stay its owner, and nothing on it changes.
    </Text>
  )
}

function reasonFor({ keys, status: { pinRequests } }: Machine): string {
  if (pinRequests?.isAccepted === true) return 'It is offline. When it is back, you can have it show a PIN from here.'
  if (pinRequests !== undefined) return 'It has had a context, so without that browser only root there can let you in.'
  const isOld = keys === undefined ? 'It was paired before machines took orders, and its' : 'Its'
  return `${isOld} agent is too old to show a PIN from here.`
}
