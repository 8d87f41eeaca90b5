import { Alert, Stack, Text } from '@mantine/core'
import { formatGuestRefusal } from '@muster/clusters/sharing/cloud-guests.ts'
import type { Cloud, CloudProblem } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { AgeText } from '../shell/time/age-text.tsx'

/** Explains why the agent refuses guests, if the cloud has any. */
export function GuestRefusal({ cloud }: { readonly cloud: Cloud }) {
  const refusal = formatGuestRefusal(cloud)
  const isShared = cloud.owner !== undefined || (cloud.report?.users ?? []).length > 0
  if (refusal === undefined || !isShared) return null
  return (
    <Alert color="orange" variant="light" icon={<IconAlertTriangle />} role="status" className="breakable">
      {refusal}
    </Alert>
  )
}

/** Lists the problems that a cloud agent reports, each with the provider's message and a suggested fix. */
export function CloudProblems({ problems }: { readonly problems: readonly CloudProblem[] }) {
  return problems.map(({ code, message, hint, since }) => (
    <Alert
      key={`${code} ${message}`}
      color="orange"
      variant="light"
      icon={<IconAlertTriangle />}
      title={message}
      role="status"
      className="breakable"
    >
      <Stack gap={4}>
        {hint !== undefined && <Text size="sm">{hint}</Text>}
        <Text size="xs" c="dimmed" component="div">
          {code}, first seen <AgeText at={since} />
        </Text>
      </Stack>
    </Alert>
  ))
}
