import { Alert, Stack, Text } from '@mantine/core'
import type { CloudProblem } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { AgeText } from '../shell/time/age-text.tsx'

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
