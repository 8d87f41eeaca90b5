import { Anchor, Button, Code, Group, Stack, Text } from '@mantine/core'
import { requestPin } from '@muster/protocol/orders/request-pin.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { IconKeyboard } from '@tabler/icons-react'
import { useMutation } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useEffect, useRef } from 'react'
import { api } from '../api/api.ts'
import { browserClock } from '../api/browser-clock.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/**
 * Helps the user get a PIN on a machine that does not trust this browser, either remotely or by running a command as
 * root.
 */
export function ShowPin({ machine }: { readonly machine: Machine }) {
  const canRequest = machine.isOnline && machine.status.pinRequests?.isAccepted === true
  return canRequest ? <RequestPin machine={machine} /> : <RunCommand machine={machine} />
}

function RequestPin({ machine }: { readonly machine: Machine }) {
  const leaving = useRef(new AbortController())
  useEffect(() => {
    leaving.current = new AbortController()
    return () => leaving.current.abort()
  }, [])
  const request = useMutation({
    mutationFn: () => requestPin(api, machine.id, { clock: browserClock, signal: leaving.current.signal }),
  })
  if (request.isSuccess) {
    return (
      <Group gap="sm" role="status">
        <Text size="sm">The machine’s console now shows a PIN.</Text>
        <Button size="xs" renderRoot={(props) => <Link to="/pair" {...props} />}>
          Enter PIN
        </Button>
      </Group>
    )
  }
  return (
    <Stack gap="xs" align="flex-start">
      <Text size="sm">To make it trust your current devices, enter a PIN from its console.</Text>
      {request.error !== null && <ProblemAlert error={request.error} />}
      <Button
        size="xs"
        variant="default"
        leftSection={<IconKeyboard size={16} />}
        loading={request.isPending}
        onClick={() => request.mutate()}
      >
        Show a PIN on the machine
      </Button>
    </Stack>
  )
}

function RunCommand({ machine }: { readonly machine: Machine }) {
  return (
    <Text size="sm">
      {reasonFor(machine)} Run <Code>muster-agent pair --add</Code> on the machine as root, then enter the PIN from its
      console under{' '}
      <Anchor size="sm" renderRoot={(props) => <Link to="/pair" {...props} />}>
        Pair a machine
      </Anchor>
      . You remain the owner, and nothing on the machine changes.
    </Text>
  )
}

function reasonFor({ status: { pinRequests } }: Machine): string {
  return pinRequests?.isAccepted === false
    ? 'This machine already has a context. Without the browser that paired it, you need root access on the machine to authorize this one.'
    : 'The machine is offline. Once it is back online, you can request a PIN from here.'
}
