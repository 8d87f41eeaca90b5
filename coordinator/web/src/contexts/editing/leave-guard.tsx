import { Button, Group, Stack, Text } from '@mantine/core'
import { useBlocker } from '@tanstack/react-router'
import { Dialog } from '../../shell/dialog.tsx'

interface LeaveGuardProps {
  readonly isDirty: boolean
  /** Called when the user chooses to discard unsaved changes. */
  readonly onLeave?: () => void
}

/** Asks for confirmation before the user leaves a page with unsaved changes, by in-app or browser navigation. */
export function LeaveGuard({ isDirty, onLeave }: LeaveGuardProps) {
  const blocker = useBlocker({ shouldBlockFn: () => isDirty, enableBeforeUnload: isDirty, withResolver: true })
  const leave = () => {
    onLeave?.()
    blocker.proceed?.()
  }
  return (
    <Dialog isOpen={blocker.status === 'blocked'} onClose={() => blocker.reset?.()} title="Leave without saving?">
      <Stack>
        <Text size="sm">Your changes are not saved and will be lost.</Text>
        <Group justify="flex-end">
          <Button variant="default" onClick={() => blocker.reset?.()} data-autofocus>
            Stay
          </Button>
          <Button color="red.9" onClick={leave}>
            Leave
          </Button>
        </Group>
      </Stack>
    </Dialog>
  )
}
