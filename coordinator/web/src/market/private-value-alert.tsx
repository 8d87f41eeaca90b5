import { Alert, Button, Group, List, Stack, Text } from '@mantine/core'
import { IconAlertTriangle } from '@tabler/icons-react'
import type { ReactNode } from 'react'

interface PrivateValueAlertProps {
  /** Where the values are, in words. */
  readonly places: readonly string[]
  readonly advice: string
  /** Everybody may know them: it is published as it is. */
  readonly onAccept: () => void
  /** Buttons for something better. */
  readonly children?: ReactNode
}

/** Stands in the place of the button that would publish passwords, keys or private addresses. */
export function PrivateValueAlert({ places, advice, onAccept, children }: PrivateValueAlertProps) {
  return (
    <Alert
      color="yellow"
      variant="light"
      icon={<IconAlertTriangle />}
      title={`Publishing would expose ${places.length === 1 ? 'a private value' : 'private values'}`}
    >
      <Stack gap="sm">
        <List size="sm">
          {places.map((place) => (
            <List.Item key={place}>{place}</List.Item>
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
