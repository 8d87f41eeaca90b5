import { Button, EmptyState } from '@mantine/core'
import { IconFileText } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'

/** Empty state for the context list. */
export function NoContexts() {
  return (
    <EmptyState
      icon={<IconFileText />}
      title="No contexts yet"
      description="A context is a text file that describes how a machine should be set up: users, software repositories, settings and scripts. Pick one from the market, paste an existing one, or write your own."
      py="xl"
    >
      <EmptyState.Actions>
        <Button renderRoot={(props) => <Link to="/market" {...props} />}>Browse the market</Button>
        <Button variant="default" renderRoot={(props) => <Link to="/contexts/new" {...props} />}>
          Write a context
        </Button>
      </EmptyState.Actions>
    </EmptyState>
  )
}
