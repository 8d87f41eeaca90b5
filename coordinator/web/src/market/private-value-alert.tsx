import { Alert, Button, Group, List, Stack, Text } from '@mantine/core'
import { IconAlertTriangle } from '@tabler/icons-react'
import type { ReactNode } from 'react'

interface PrivateValueAlertProps {
  /** Descriptions of where the values occur. */
  readonly locations: readonly string[]
  readonly advice: string
  /** Called when the user chooses to publish the values anyway. */
  readonly onAccept: () => void
  /** Buttons for safer alternatives. */
  readonly children?: ReactNode
}

/** Warning shown instead of the publish form when passwords, keys or private addresses would be exposed. */
export function PrivateValueAlert({ locations, advice, onAccept, children }: PrivateValueAlertProps) {
  return (
    <Alert
      color="yellow"
      variant="light"
      icon={<IconAlertTriangle />}
      title={`Publishing would expose ${locations.length === 1 ? 'a private value' : 'private values'}`}
    >
      <Stack gap="sm">
        <List size="sm">
          {locations.map((location) => (
            <List.Item key={location}>{location}</List.Item>
          ))}
        </List>
        <Text size="sm">{advice}</Text>
        <Group>
          {children}
          <Button variant="default" onClick={onAccept}>
            Publish anyway
          </Button>
        </Group>
      </Stack>
    </Alert>
  )
}
