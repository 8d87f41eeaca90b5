import { Alert, Button, Group, Paper, Stack, TextInput } from '@mantine/core'
import type { DeviceKind } from '@muster/protocol/wire/accounts/accounts.ts'
import { IconCheck } from '@tabler/icons-react'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { useState } from 'react'
import { DeviceRequest } from '../../devices/device-request.tsx'
import { formatPinInput, isCompletePin, PIN_FIELD_PROPS } from '../../pairing/pin-input.ts'
import { Page } from '../../shell/page.tsx'

const DONE: Readonly<Record<DeviceKind, string>> = {
  program:
    'The CLI is signed in to your account. You can revoke its token in Settings. To change machines and clusters with it, run “muster device link” and open the link here.',
  browser:
    'The other browser is signed in to your account. You can end its session in Settings. To change machines and clusters from that browser, also authorize it in Settings.',
  command: 'The command continues in your terminal.',
}

/**
 * `/device`: approves a CLI, another browser or a single command. A link can prefill the code, but the user must still
 * approve it.
 */
export function DevicePage() {
  const { code: linked } = useSearch({ from: '/signed-in/device' })
  const [code, setCode] = useState(() => formatPinInput(linked ?? ''))
  const [approved, setApproved] = useState<DeviceKind>()
  const [isLinked, setIsLinked] = useState(false)
  const navigate = useNavigate()
  if (approved !== undefined) {
    return (
      <Page title={approved === 'command' ? 'Approved' : 'Signed in'} width={560}>
        <Alert color="teal" variant="light" icon={<IconCheck />} title="Done" role="status">
          {isLinked ? 'The device is signed in and linked. You can remove it in Settings.' : DONE[approved]} You can
          close this page.
        </Alert>
        <Group>
          <Button variant="default" renderRoot={(props) => <Link to="/settings" {...props} />}>
            Settings
          </Button>
        </Group>
      </Page>
    )
  }
  return (
    <Page
      title="Sign in another device"
      lead="Make sure the code matches the one shown on the device."
      width={560}
      hasOwnFocus
    >
      <Paper withBorder p={{ base: 'md', sm: 'xl' }}>
        <Stack>
          <TextInput
            {...PIN_FIELD_PROPS}
            label="Code"
            description="The eight letters shown in your terminal or on the other browser’s sign-in page."
            value={code}
            onChange={(event) => setCode(formatPinInput(event.currentTarget.value))}
            autoFocus
          />
          {isCompletePin(code) && (
            <DeviceRequest
              key={code}
              code={code}
              onApproved={(kind, hasLinked) => {
                setApproved(kind)
                setIsLinked(hasLinked)
              }}
              onCancel={() => void navigate({ to: '/' })}
            />
          )}
        </Stack>
      </Paper>
    </Page>
  )
}
