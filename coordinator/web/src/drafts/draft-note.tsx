import { Alert, Button, Group, Text } from '@mantine/core'
import { IconRestore } from '@tabler/icons-react'

/** Says that a form shows what was typed before the page was reloaded, and offers to begin again. */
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
