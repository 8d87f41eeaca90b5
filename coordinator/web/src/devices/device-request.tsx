import { Alert, Stack, Text } from '@mantine/core'
import type { DeviceKind } from '@muster/protocol/wire/accounts.ts'
import { IconShieldExclamation } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { pendingDeviceQuery } from '../api/queries.ts'
import { FactList } from '../shell/fact-list.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { describeTime } from '../shell/time-text.ts'
import { ApproveDevice } from './approve-device.tsx'

interface DeviceRequestProps {
  readonly code: string
  readonly onApproved: (kind: DeviceKind) => void
  readonly onCancel: () => void
}

const KINDS: Readonly<Record<DeviceKind, string>> = { program: 'Program', browser: 'Browser', command: 'Command' }

const WARNINGS: Readonly<Record<DeviceKind, ReactNode>> = {
  program: (
    <>
      Approve only if <b>you</b> just ran <code>muster login</code> and your terminal shows this exact code. Anyone
      using that terminal gets access to your account.
    </>
  ),
  browser: (
    <>
      Approve only if <b>you</b> are using that browser and it shows this exact code. Anyone using it gets access to
      your account.
    </>
  ),
  command: (
    <>
      Approve only if <b>you</b> just ran this command and your terminal shows this exact code. It can change how you
      sign in and delete your account.
    </>
  ),
}

/** Who asks to be let in with a code, and the button that lets them. */
export function DeviceRequest({ code, onApproved, onCancel }: DeviceRequestProps) {
  const pending = useQuery(pendingDeviceQuery(code))
  return (
    <QueryView query={pending} what="request">
      {({ kind, clientName, requestedFrom, expiresAt }) => (
        <Stack>
          <FactList
            facts={[
              { label: KINDS[kind], value: <b>{clientName}</b> },
              { label: 'Requested from', value: requestedFrom },
              { label: 'Code expires', value: describeTime(expiresAt) },
            ]}
          />
          <Alert color="yellow" variant="light" icon={<IconShieldExclamation />} title="Did you start this yourself?">
            <Text size="sm">{WARNINGS[kind]} If someone sent you the code or a link, cancel.</Text>
          </Alert>
          <ApproveDevice code={code} kind={kind} onApproved={() => onApproved(kind)} onCancel={onCancel} />
        </Stack>
      )}
    </QueryView>
  )
}
