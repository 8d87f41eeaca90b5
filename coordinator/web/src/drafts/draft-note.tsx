import { Alert, Button, Group, Text } from '@mantine/core'
import { IconRestore } from '@tabler/icons-react'

/** Notice that unsaved input was restored after a reload, with a button to discard it. */
export function DraftNote({ onDiscard }: { readonly onDiscard: () => void }) {
  return (
    <Alert color="blue" variant="light" icon={<IconRestore />} role="status" py="xs">
      <Group justify="space-between" gap="xs">
        <Text size="sm">Your unsaved changes were restored.</Text>
        <Button size="compact-sm" variant="default" onClick={onDiscard}>
          Discard
        </Button>
      </Group>
    </Alert>
  )
}
