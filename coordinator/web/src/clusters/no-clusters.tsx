import { Button, Code, EmptyState, Stack, Text } from '@mantine/core'
import { IconTopologyStar3 } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'

/** Empty state for the cluster list. */
export function NoClusters() {
  return (
    <Stack align="center" gap="xs" py="xl">
      <EmptyState
        icon={<IconTopologyStar3 />}
        title="No clusters yet"
        description="A cluster is a set of machines that discover each other and their services automatically, in one or more clouds. Start with a definition file that lists its services and clouds."
      >
        <EmptyState.Actions>
          <Button renderRoot={(props) => <Link to="/clusters/new" {...props} />}>New cluster</Button>
        </EmptyState.Actions>
      </EmptyState>
      <Text size="sm" c="dimmed">
        From a terminal: <Code>muster cluster save FILE</Code>
      </Text>
    </Stack>
  )
}
