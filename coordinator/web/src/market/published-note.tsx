import { Alert, Anchor, Text } from '@mantine/core'
import { IconBuildingStore } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'

/** Another user's context or cluster. */
interface PublishedThing {
  readonly id: string
  readonly owner?: string
}

/** Notice that an item comes from the market, with a link to its listing. */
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
