import { Button } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'

/** Leads to the section of Settings that links this browser. Renders nothing if it is known to be linked. */
export function LinkButton() {
  const owners = useQueryClient().getQueriesData<{ readonly isKnown: boolean }>({ queryKey: ['keyring'] })
  if (owners.some(([, owner]) => owner?.isKnown === true)) return null
  return (
    <Button size="xs" renderRoot={(props) => <Link to="/settings" hash="clients" {...props} />}>
      Link this browser
    </Button>
  )
}
