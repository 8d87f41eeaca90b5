import { Alert, Anchor, Text } from '@mantine/core'
import { IconBuildingStore } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'

/** A context or cluster of somebody else. */
interface PublishedThing {
  readonly id: string
  readonly owner?: string
}

/** Says that a thing is one of the market, and leads to its entry. */
export function PublishedNote({ thing }: { readonly thing: PublishedThing }) {
  return (
    <Alert color="blue" variant="light" icon={<IconBuildingStore />} title={`Published by ${thing.owner}`}>
      <Text size="sm">
        You are viewing the published version. For a description, see{' '}
        <Anchor inherit renderRoot={(props) => <Link to="/market/$id" params={{ id: thing.id }} {...props} />}>
          its market listing
        </Anchor>
        .
      </Text>
    </Alert>
  )
}
