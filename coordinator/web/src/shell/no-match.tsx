import { EmptyState } from '@mantine/core'
import { IconSearchOff } from '@tabler/icons-react'

/** Empty state for a search without results. */
export function NoMatch({ search }: { readonly search: string }) {
  return (
    <EmptyState
      icon={<IconSearchOff />}
      title="No results"
      description={`Nothing here matches “${search.trim()}”. Try a different search.`}
      py="xl"
    />
  )
}
