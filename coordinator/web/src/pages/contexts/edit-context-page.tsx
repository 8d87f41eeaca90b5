import type { Tagged } from '@muster/protocol/api/requester.ts'
import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import { useQuery } from '@tanstack/react-query'
import { useParams, useSearch } from '@tanstack/react-router'
import { useState } from 'react'
import { contextQuery, versionsQuery } from '../../api/queries.ts'
import { EditForm } from '../../contexts/editing/edit-form.tsx'
import { VersionText } from '../../contexts/versions/version-text.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/contexts/$id/edit`: edits the latest version, or the one given by `from`. */
export function EditContextPage() {
  const { id } = useParams({ from: '/signed-in/contexts/$id/edit' })
  const context = useQuery(contextQuery(id))
  return (
    <Page title={context.data === undefined ? 'Edit' : `Edit ${context.data.value.name}`} width={1500}>
      <QueryView query={context} what="context" keepsData>
        {(tagged) => <EditStart key={id} loaded={tagged} />}
      </QueryView>
    </Page>
  )
}

/** Pins the version that was loaded first, so that a concurrent save does not replace the user's edits. */
function EditStart({ loaded }: { readonly loaded: Tagged<Context> }) {
  const { from } = useSearch({ from: '/signed-in/contexts/$id/edit' })
  const [tagged] = useState(loaded)
  const versions = useQuery(versionsQuery(tagged.value.id))
  return (
    <QueryView query={versions} what="versions" keepsData>
      {(all) => (
        <VersionText contextId={tagged.value.id} version={from ?? tagged.value.latest.version}>
          {(text) => <EditForm tagged={tagged} versions={all} text={text} from={from} />}
        </VersionText>
      )}
    </QueryView>
  )
}
