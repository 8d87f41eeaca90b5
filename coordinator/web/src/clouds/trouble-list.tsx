import { Alert, Stack, Text } from '@mantine/core'
import type { CloudProblem } from '@muster/protocol/wire/cloud-agents.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { AgeText } from '../shell/age-text.tsx'

/** What keeps an agent from its work, in the words of the cloud, each with what to do. */
export function TroubleList({ problem: trouble }: { readonly problem: readonly CloudProblem[] }) {
  return trouble.map(({ code, message, hint, since }) => (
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
          {code}, since <AgeText at={since} />
        </Text>
      </Stack>
    </Alert>
  ))
}
