import { Button, EmptyState } from '@mantine/core'
import { IconCpu } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'

/** Empty state for the machine list. */
export function NoMachines() {
  return (
    <EmptyState
      icon={<IconCpu />}
      title="No machines yet"
      description="Boot a VM with the Muster agent. Its console shows an eight-letter PIN. Enter the PIN here and choose a context."
      py="xl"
    >
      <EmptyState.Actions>
        <Button renderRoot={(props) => <Link to="/pair" {...props} />}>Pair a machine</Button>
      </EmptyState.Actions>
    </EmptyState>
  )
}
