import { findEntry } from '@muster/contexts/context/find-entry.ts'
import { useQuery } from '@tanstack/react-query'
import { Navigate, useParams } from '@tanstack/react-router'
import { api } from '../../api/api.ts'
import { NoMatch } from '../../shell/no-match.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/market/$owner/$name`: the target of links from other sites. It only redirects to the listing. */
export function NamedEntryPage() {
  const { owner, name } = useParams({ from: '/signed-in/market/$owner/$name' })
  const entry = useQuery({
    queryKey: ['market', 'named', owner, name],
    queryFn: async ({ signal }) => (await findEntry(api, { owner, name }, { signal })) ?? null,
  })
  return (
    <Page title="Market">
      <QueryView query={entry} what="listing">
        {(found) =>
          found === null ? (
            <NoMatch search={`${owner}/${name}`} />
          ) : (
            <Navigate to="/market/$id" params={{ id: found.id }} replace />
          )
        }
      </QueryView>
    </Page>
  )
}
